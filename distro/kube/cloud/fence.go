package cloud

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/distro/kube/bmc"
	"github.com/slipway/slipway/distro/kube/lost"
)

const (
	// fenceAgain is how long a BMC has to obey.
	fenceAgain = time.Minute
	// operationLease is held while slipway changes the cluster.
	operationLease = "slipway-join"
)

// fence switches off a machine that is on and silent, unless a rule spares it. Its pods move only when its BMC reports Off.
func (c *machineLoss) fence(ctx context.Context, m *machine, n *corev1.Node) (err error) {
	if c.now().Sub(m.loss.fenced) < fenceAgain {
		return nil
	}
	if m.loss.spared = c.spare(n); m.loss.spared != "" {
		return nil
	}
	if m.loss.spared, err = c.confirm(ctx, n); m.loss.spared != "" || err != nil {
		return err
	}
	m.loss.fenced = c.now()
	c.events.Event(n, corev1.EventTypeWarning, "Fencing", "The machine is on, and its node is silent. It is being switched off.")
	if err = m.bmc.Switch(ctx, bmc.Off); err != nil {
		m.last, m.loss.spared = answer{err: err, at: c.now()}, err.Error()
	}
	if m.problem() == bmc.LoginRefused { // after any other error, the BMC may still obey
		m.loss.fenced = time.Time{}
	}
	return err
}

// spare says why n must not be switched off; "" if no rule forbids it.
func (c *machineLoss) spare(n *corev1.Node) string {
	h := c.heartbeats[n.Name]
	switch overdue := c.heartbeats.overdue(c.now()); {
	case isControlPlane(n):
		return "it is a control plane"
	case h.with != "":
		return h.with + " fell silent in the same minute, which looks like a fault of the network"
	case lost.Is(n):
		return "its pods have moved already, and it may be starting"
	case !h.heard:
		return "it was silent before this controller began to lead, and may be starting"
	case n.Spec.Unschedulable:
		return "it is cordoned, so somebody may be working on it"
	case h.leaving:
		return "its kubelet announced a shutdown, so it may be rebooting"
	case overdue != "":
		return "the heartbeat of " + overdue + " is overdue, too"
	}
	return c.spareForOthers(n)
}

// spareForOthers keeps fencing to one machine at a time. It also stops a pod that hangs each node where it runs from taking down all of them.
func (c *machineLoss) spareForOthers(n *corev1.Node) string {
	workers, gone := slices.DeleteFunc(slices.Clone(c.nodes), isControlPlane), 0
	for _, other := range workers {
		switch m := c.machines[other.Name]; {
		case lost.Is(other) || m != nil && m.loss.moved:
			gone++
		case other != n && m != nil && !m.loss.fenced.IsZero():
			return other.Name + " is being switched off"
		}
	}
	if 3*gone >= len(workers) {
		return "a third of the workers is out of service already"
	}
	return ""
}

func isControlPlane(n *corev1.Node) bool {
	_, is := n.Labels["node-role.kubernetes.io/control-plane"]
	return is
}

// confirm asks the API itself, since caches go stale when this control plane is the one that is cut off.
// These reads go through etcd's leader, so they fail without a quorum.
func (c *machineLoss) confirm(ctx context.Context, n *corev1.Node) (spared string, err error) {
	ctx, cancel := context.WithTimeout(ctx, fresh)
	defer cancel()
	switch lock, err := c.client.CoordinationV1().Leases(metav1.NamespaceSystem).Get(ctx, operationLease, metav1.GetOptions{}); {
	case apierrors.IsNotFound(err):
	case err != nil:
		return "the API does not answer", fmt.Errorf("read the cluster's lock: %w", err)
	case ptr.Deref(lock.Spec.HolderIdentity, "") != "" && lock.Spec.RenewTime != nil && c.now().Sub(lock.Spec.RenewTime.Time) < time.Minute:
		return "slipway is changing the cluster", nil
	}
	lease, err := c.client.CoordinationV1().Leases(corev1.NamespaceNodeLease).Get(ctx, n.Name, metav1.GetOptions{})
	if err != nil {
		return "its Lease cannot be read", fmt.Errorf("read the node's Lease: %w", err)
	}
	if lease.ResourceVersion != c.heartbeats[n.Name].version {
		return "it has just sent a heartbeat", nil
	}
	return "", nil
}

// noteShutdown remembers whether the kubelet's last report announced a shutdown. Kubernetes overwrites that report when the node is silent.
func (h *heartbeat) noteShutdown(n *corev1.Node) {
	if lost.Ready(n) != corev1.ConditionUnknown {
		h.leaving = slices.ContainsFunc(n.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && strings.Contains(c.Message, "node is shutting down")
		})
	}
}
