package flannel

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"time"

	"github.com/flannel-io/flannel/pkg/ip"
	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/subnet"
	corev1 "k8s.io/api/core/v1"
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

// ownLease is the [subnet.Manager] of upstream's backends. It gives them this node's lease and no other, so they only keep the VXLAN device.
// Upstream's manager believes every Node, and its VXLAN backend blocks for a minute on an entry that the kernel refuses.
type ownLease struct {
	subnetlease.Lease
	client kubernetes.Interface
	config *subnet.Config
	node   *corev1.Node // as it was at the start
}

// newOwnLease returns the lease of node, which has the given address. It fails if the node's range is outside the pod range.
func newOwnLease(client kubernetes.Interface, config *subnet.Config, node *corev1.Node, address netip.Addr) (*ownLease, error) {
	claim := subnetlease.ClaimOf(node)
	pods, ok := claim.Subnet(prefixOf(config.Network.ToIPNet()))
	if !ok {
		return nil, fmt.Errorf("the podCIDR %q of node %s is not inside the pod range %s: run slipway status", claim.PodCIDRs, node.Name, config.Network)
	}
	if node.Annotations[overwriteAnnotation] != "" {
		klog.Warningf("the annotation %s has no effect: other nodes accept only this node's own address, %s", overwriteAnnotation, address)
	}
	own := subnetlease.Lease{Node: node.Name, Subnet: pods, Address: address, Backend: config.BackendType}
	if own.Backend == subnetlease.VXLAN {
		own.MAC = subnetlease.DeriveMAC(pods)
	}
	return &ownLease{Lease: own, client: client, config: config, node: node}, nil
}

// AcquireLease prepares the tunnel, and then announces the lease to the other nodes. It ignores the MAC in attrs: the device of an older flannel
// still has a random one, and upstream fails if that changes during this call. [router.sync] changes it.
func (o *ownLease) AcquireLease(ctx context.Context, attrs *lease.LeaseAttrs) (*lease.Lease, error) {
	if err := prepareTunnel(ctx, o.Lease); err != nil {
		return nil, err
	}
	if err := o.announce(ctx); err != nil {
		return nil, err
	}
	return &lease.Lease{EnableIPv4: true, Subnet: ip.FromIPNet(ipNetOf(o.Subnet)), Attrs: *attrs}, nil
}

// announce writes the lease into the Node, unless it is there.
func (o *ownLease) announce(ctx context.Context) error {
	want := map[string]string{
		subnetlease.ManagedAnnotation: "true", subnetlease.BackendAnnotation: o.Backend,
		subnetlease.AddressAnnotation: o.Address.String(), subnetlease.DataAnnotation: "null",
	}
	if o.Backend == subnetlease.VXLAN {
		want[subnetlease.DataAnnotation] = o.MAC.BackendData()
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
		_, last = o.client.CoreV1().Nodes().Patch(ctx, o.Node, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
		return last == nil, nil
	})
	if err != nil {
		return cmp.Or(ctx.Err(), fmt.Errorf("announce the lease of node %s: %w", o.Node, last))
	}
	return nil
}

// CompleteLease sets the Node's condition NetworkUnavailable to false.
func (o *ownLease) CompleteLease(ctx context.Context, _ *lease.Lease, _ *sync.WaitGroup) error {
	now := metav1.Now()
	patch, err := json.Marshal(map[string]any{"status": map[string]any{"conditions": []corev1.NodeCondition{{
		Type: corev1.NodeNetworkUnavailable, Status: corev1.ConditionFalse, LastTransitionTime: now, LastHeartbeatTime: now,
		Reason: "FlannelIsUp", Message: "Flannel is running on this node",
	}}}})
	if err == nil {
		_, err = o.client.CoreV1().Nodes().PatchStatus(ctx, o.Node, patch)
	}
	return err
}

// WatchLeases sends nothing, and closes receiver when ctx ends.
func (o *ownLease) WatchLeases(ctx context.Context, receiver chan []lease.LeaseWatchResult) error {
	<-ctx.Done()
	close(receiver)
	return nil
}

// GetStoredMacAddresses returns the MAC for a new VXLAN device.
func (o *ownLease) GetStoredMacAddresses(context.Context) (v4, v6 string) { return o.MAC.String(), "" }

func (o *ownLease) GetNetworkConfig(context.Context) (*subnet.Config, error) { return o.config, nil }

// The backends do not call the remaining methods.

func (o *ownLease) Name() string                                      { return "lease of node " + o.Node }
func (o *ownLease) GetStoredPublicIP(context.Context) (v4, v6 string) { return o.Address.String(), "" }
func (o *ownLease) RenewLease(context.Context, *lease.Lease) error    { return errors.ErrUnsupported }

func (o *ownLease) WatchLease(context.Context, ip.IP4Net, ip.IP6Net, chan []lease.LeaseWatchResult) error {
	return errors.ErrUnsupported
}

func (o *ownLease) HandleSubnetFile(string, *subnet.Config, bool, ip.IP4Net, ip.IP6Net, int) error {
	return errors.ErrUnsupported
}
