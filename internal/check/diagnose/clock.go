package diagnose

import (
	"cmp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
)

// leaseOverdue is the age from which a Lease has missed a renewal. Kubelets renew theirs every 10 seconds.
const leaseOverdue = 15 * time.Second

// age returns the time that has passed since t, which is a time of the cluster's clock.
func (e *Evidence) age(t time.Time) time.Duration { return e.Now.Add(e.clusterSkew()).Sub(t) }

func (e *Evidence) ago(t time.Time) string { return e.age(t).Round(time.Second).String() + " ago" }

// clusterSkew returns how far the cluster's clock is ahead of this computer's.
func (e *Evidence) clusterSkew() time.Duration {
	if e.skew != nil {
		return *e.skew
	}
	var skews []time.Duration
	for i := range e.Machines {
		if m := &e.Machines[i]; m.Role == config.ControlPlane && m.Unreached == "" {
			skews = append(skews, m.Skew)
		}
	}
	if len(skews) > 0 {
		e.skew = new(check.ClusterSkew(skews))
	} else {
		e.skew = new(max(0, e.leaseSkew())) // old Leases may also mean that the API accepts no writes
	}
	return *e.skew
}

// leaseSkew returns how far the newest Lease in kube-system is ahead of this computer's clock. API servers renew
// theirs every 10 seconds. Slipway's own Leases do not count, because operators' computers write them.
func (e *Evidence) leaseSkew() time.Duration {
	var newest time.Time
	for i := range e.Leases.Items {
		l := &e.Leases.Items[i]
		if l.Namespace == metav1.NamespaceSystem && !strings.HasPrefix(l.Name, "slipway-") && l.Spec.RenewTime != nil && l.Spec.RenewTime.After(newest) {
			newest = l.Spec.RenewTime.Time
		}
	}
	return cmp.Or(newest, e.Now).Sub(e.Now)
}

// clusterTime converts t from the named machine's clock to the cluster's. For a machine that was not examined, it
// assumes the clock that the Leases show.
func (e *Evidence) clusterTime(machine string, t time.Time) time.Time {
	for i := range e.Machines {
		if m := &e.Machines[i]; m.Name == machine && m.Unreached == "" {
			return t.Add(e.clusterSkew() - m.Skew)
		}
	}
	return t.Add(e.clusterSkew() - e.leaseSkew())
}

// heartbeat returns when a kubelet last renewed its Lease, by the cluster's clock, or zero if that is not known.
func heartbeat(e *Evidence, name string) time.Time {
	l := find(e.Leases.Items, corev1.NamespaceNodeLease, name)
	if l == nil || l.Spec.RenewTime == nil {
		return time.Time{}
	}
	return e.clusterTime(name, l.Spec.RenewTime.Time)
}
