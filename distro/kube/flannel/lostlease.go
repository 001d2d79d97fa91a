package flannel

import (
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// leaseLoss says why a Node no longer holds the lease that flannel has announced. It is "" if the Node does.
type leaseLoss string

const (
	rangeLost       leaseLoss = "the Node was deleted, or has another pod range"
	annotationsLost leaseLoss = "the Node has lost flannel's annotations"
	addressLost     leaseLoss = "the Node has another secondary address"
)

// lossIn returns what the Node n has lost. n is nil if the Node does not exist. It ignores annotations with wrong
// values, because two machines with one name would overwrite each other without end. slipway status reports those.
func (o *ownLease) lossIn(n *corev1.Node) leaseLoss {
	if n == nil || subnetlease.ClaimOf(n).PodCIDRs != subnetlease.ClaimOf(o.node).PodCIDRs {
		return rangeLost
	}
	for i, network := range o.networks {
		if c := subnetlease.ClaimOf(n).In(network, len(o.networks) > 1); !c.Announced || c.Backend == "" || c.Data == "" || c.Address == "" {
			return annotationsLost
		}
		if address := o.addressFor(network, n); address.IsValid() && address != o.leases[i].Address {
			return addressLost
		}
	}
	return ""
}

// awaitLoss blocks until the Node has lost the lease. It returns "" when ctx ends.
func (o *ownLease) awaitLoss(ctx context.Context, nodes *nodeWatch) leaseLoss {
	for {
		var again <-chan time.Time
		if o.lossIn(nodes.get(o.node.Name)) != "" { // the watch may be older than the announcement
			n, err := o.client.CoreV1().Nodes().Get(ctx, o.node.Name, metav1.GetOptions{})
			switch {
			case apierrors.IsNotFound(err):
				return rangeLost
			case err != nil:
				klog.Errorf("read the Node %s: %v", o.node.Name, err)
			case o.lossIn(n) != "":
				return o.lossIn(n)
			}
			again = time.After(syncRetry)
		}
		select {
		case <-ctx.Done():
			return ""
		case <-nodes.leaseChanged:
		case <-again:
		}
	}
}
