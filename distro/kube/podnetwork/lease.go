package podnetwork

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/klog/v2"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

const (
	overwriteAnnotation = "flannel.alpha.coreos.com/public-ip-overwrite"

	announceRetry   = 3 * time.Second
	announceTimeout = 30 * time.Second
)

// ownLease is this node's part of the pod network.
type ownLease struct {
	networks []netip.Prefix      // of all pods, one for each IP family
	leases   []subnetlease.Lease // one in each of networks
	client   kubernetes.Interface
	node     *corev1.Node // as it was at the start
	primary  netip.Addr
}

// newOwnLease returns the leases of node, which has the given primary address. It fails if a range of the node is
// outside the pod range, or if the node lacks an address.
func newOwnLease(client kubernetes.Interface, config *netConf, node *corev1.Node, primary netip.Addr) (*ownLease, error) {
	if node.Annotations[overwriteAnnotation] != "" {
		klog.Warningf("the annotation %s has no effect: other nodes accept only this node's own address, %s", overwriteAnnotation, primary)
	}
	o := &ownLease{networks: config.networks(), client: client, node: node, primary: primary}
	for _, network := range o.networks {
		claim := subnetlease.ClaimOf(node).In(network, len(o.networks) > 1)
		pods, ok := claim.Subnet(network)
		if !ok {
			return nil, fmt.Errorf("the podCIDR %q of node %s is not inside the pod range %s: run slipway status", claim.PodCIDRs, node.Name, network)
		}
		l := subnetlease.Lease{Node: node.Name, Subnet: pods, Address: o.addressFor(network, node), Backend: config.Backend.Type}
		if !l.Address.IsValid() {
			return nil, fmt.Errorf("node %s has no InternalIP in the IP family of %s: check the --node-ip of its kubelet", node.Name, network)
		}
		if l.Backend == subnetlease.VXLAN {
			l.MAC = subnetlease.DeriveMAC(pods)
		}
		o.leases = append(o.leases, l)
	}
	return o, nil
}

// addressFor returns this node's address in the IP family of network, or the zero value. n has the secondary address.
func (o *ownLease) addressFor(network netip.Prefix, n *corev1.Node) netip.Addr {
	if o.primary.Is4() == network.Addr().Is4() {
		return o.primary
	}
	for _, a := range n.Status.Addresses {
		if address, err := netip.ParseAddr(a.Address); err == nil && a.Type == corev1.NodeInternalIP && address.Is4() == network.Addr().Is4() {
			return address
		}
	}
	return netip.Addr{}
}

func (o *ownLease) subnets() (out []netip.Prefix) {
	for _, l := range o.leases {
		out = append(out, l.Subnet)
	}
	return out
}

// register prepares the tunnels, and then announces the leases to the other nodes. It returns a router for each lease.
// All of them signal their changes on one channel.
func (o *ownLease) register(ctx context.Context, was previous) (routers []*router, _ error) {
	changed := make(chan struct{}, 1)
	for i, l := range o.leases {
		iface, err := externalInterface(l.Address)
		if err != nil {
			return nil, err
		}
		if err := prepareTunnel(ctx, l, iface.Name); err != nil {
			return nil, err
		}
		r := newRouter(o.networks[i], l, iface.Name, was)
		r.dualStack, r.changed = len(o.leases) > 1, changed
		routers = append(routers, r)
	}
	return routers, o.announce(ctx)
}

// announce writes the leases into the Node, unless they are there.
func (o *ownLease) announce(ctx context.Context) error {
	want := map[string]string{subnetlease.ManagedAnnotation: "true"}
	for _, l := range o.leases {
		address, data := subnetlease.AddressAnnotation, subnetlease.DataAnnotation
		if l.Address.Is6() {
			address, data = subnetlease.IPv6AddressAnnotation, subnetlease.IPv6DataAnnotation
		}
		want[subnetlease.BackendAnnotation], want[address], want[data] = l.Backend, l.Address.String(), "null"
		if l.Backend == subnetlease.VXLAN {
			want[data] = l.MAC.BackendData()
		}
	}
	differs := false
	for key, value := range want {
		differs = differs || o.node.Annotations[key] != value
	}
	if !differs {
		return nil
	}
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"annotations": want}})
	if err != nil {
		return err
	}
	var last error
	err = wait.PollUntilContextTimeout(ctx, announceRetry, announceTimeout, true, func(ctx context.Context) (bool, error) {
		_, last = o.client.CoreV1().Nodes().Patch(ctx, o.node.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		return last == nil, nil
	})
	if err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("announce the lease of node %s: %w", o.node.Name, last))
	}
	return nil
}

// markAvailable sets the Node's condition NetworkUnavailable to false. It only logs a failure, because only clouds set
// the condition to true.
func (o *ownLease) markAvailable(ctx context.Context) {
	now := metav1.Now()
	patch, err := json.Marshal(map[string]any{"status": map[string]any{"conditions": []corev1.NodeCondition{{
		Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse, LastTransitionTime: now, LastHeartbeatTime: now,
		Reason: "NetworkIsUp", Message: "slipway-network runs on this node",
	}}}})
	if err == nil {
		_, err = o.client.CoreV1().Nodes().PatchStatus(ctx, o.node.Name, patch)
	}
	if err != nil && ctx.Err() == nil {
		klog.Warningf("set the node's condition NetworkUnavailable: %v", err)
	}
}

// leaseLoss says why a Node no longer holds the lease that slipway-network has announced. It is "" if the Node does.
type leaseLoss string

const (
	rangeLost       leaseLoss = "the Node was deleted, or has another pod range"
	annotationsLost leaseLoss = "the Node has lost slipway-network's annotations"
	addressLost     leaseLoss = "the Node has another secondary address"
	addressStale    leaseLoss = "the Node announces an address that this machine does not have"
)

// lossIn returns what the Node n has lost. n is nil if the Node does not exist. A restore can bring back the
// announcement of a former address. That counts once the kubelet has listed this machine's address in the Node, and no
// other wrong value does: two machines with one name would overwrite each other without end. slipway status reports those.
func (o *ownLease) lossIn(n *corev1.Node) leaseLoss {
	if n == nil || subnetlease.ClaimOf(n).PodCIDRs != subnetlease.ClaimOf(o.node).PodCIDRs {
		return rangeLost
	}
	for i, network := range o.networks {
		c, own := subnetlease.ClaimOf(n).In(network, len(o.networks) > 1), o.leases[i].Address
		if !c.Announced || c.Backend == "" || c.Data == "" || c.Address == "" {
			return annotationsLost
		}
		if address := o.addressFor(network, n); address.IsValid() && address != own {
			return addressLost
		}
		listed := slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return a.Address == own.String() })
		if listed && c.Address != own.String() {
			return addressStale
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

// podCIDRPoll is short since the node's first pods wait for it, and since one small read by name
// costs the API server little.
const podCIDRPoll = 250 * time.Millisecond

// awaitPodCIDR blocks until the controller manager has given the node its pod range, and returns the Node. There is no
// time limit: the API server, the Node object and the controller manager may each come up later than
// this pod, and starting over would not hurry them. Each new reason for waiting is logged once.
func awaitPodCIDR(ctx context.Context, client kubernetes.Interface, node string) (*corev1.Node, error) {
	ticker := time.NewTicker(podCIDRPoll)
	defer ticker.Stop()
	logged := ""
	for {
		reason := ""
		n, err := client.CoreV1().Nodes().Get(ctx, node, metav1.GetOptions{ResourceVersion: "0"})
		switch {
		case err != nil:
			reason = err.Error()
		case n.Spec.PodCIDR != "":
			return n, nil
		default:
			reason = "the controller manager has not assigned one yet"
		}
		if reason != logged {
			klog.Infof("waiting for the pod range of node %s: %s", node, reason)
			logged = reason
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-ticker.C:
		}
	}
}
