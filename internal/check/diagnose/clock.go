package diagnose

import (
	"time"

	corev1 "k8s.io/api/core/v1"
)

// leaseOverdue is the age from which a Lease has missed a renewal. Kubelets renew theirs every 10 seconds.
const leaseOverdue = 15 * time.Second

// age returns the time that has passed since t, which is a time of the cluster's clock.
func (e *Evidence) age(t time.Time) time.Duration { return e.Now.Add(e.Skew).Sub(t) }

func (e *Evidence) ago(t time.Time) string { return e.age(t).Round(time.Second).String() + " ago" }

// clusterTime converts t from the named machine's clock to the cluster's. It returns t if the machine was not examined.
func (e *Evidence) clusterTime(machine string, t time.Time) time.Time {
	for i := range e.Machines {
		if m := &e.Machines[i]; m.Name == machine && m.Unreached == "" {
			return t.Add(e.Skew - m.Skew)
		}
	}
	return t
}

// heartbeat returns when a kubelet last renewed its Lease, by the cluster's clock, or zero if that is not known.
func heartbeat(e *Evidence, name string) time.Time {
	l := find(e.Leases.Items, corev1.NamespaceNodeLease, name)
	if l == nil || l.Spec.RenewTime == nil {
		return time.Time{}
	}
	return e.clusterTime(name, l.Spec.RenewTime.Time)
}
