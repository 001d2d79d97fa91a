package kube

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// NodeNetwork is a node's part of the pod network, as flannel announces it. Missing or invalid values are zero.
type NodeNetwork struct {
	Name    string
	Address netip.Addr   // where other nodes send its pods' traffic
	Pods    netip.Prefix // its pod CIDR
	Tunnel  bool         // its backend is VXLAN
	MTU     int          // of its pods
}

// NodeNetworks returns the pod networks of the Ready nodes, sorted by name. It omits nodes whose subnet leases flannel
// ignores.
func (c *Client) NodeNetworks(ctx context.Context) ([]NodeNetwork, error) {
	nodes, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return nil, fmt.Errorf("list nodes: %w", err)
	}
	ignored, err := c.ignoredLeases(ctx, nodes.Items)
	if err != nil {
		return nil, err
	}
	return (&Overview{Nodes: *nodes, IgnoredLeases: ignored}).NodeNetworks(), nil
}

// NodeNetworks returns what [Client.NodeNetworks] does, without a request.
func (o *Overview) NodeNetworks() (out []NodeNetwork) {
	for _, n := range o.Nodes.Items {
		if NotReadyReason(&n) == "" && !slices.ContainsFunc(o.IgnoredLeases, func(r subnetlease.Rejection) bool { return r.Node == n.Name }) {
			out = append(out, nodeNetwork(&n))
		}
	}
	slices.SortFunc(out, func(a, b NodeNetwork) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func nodeNetwork(n *corev1.Node) NodeNetwork {
	out := NodeNetwork{Name: n.Name, Tunnel: n.Annotations[subnetlease.BackendAnnotation] == subnetlease.VXLAN}
	if address, err := netip.ParseAddr(n.Annotations[subnetlease.AddressAnnotation]); err == nil {
		out.Address = address
	}
	if pods, err := netip.ParsePrefix(n.Spec.PodCIDR); err == nil {
		out.Pods = pods
	}
	if mtu, err := strconv.ParseUint(n.Annotations["slipway.dev/pod-mtu"], 10, 16); err == nil {
		out.MTU = int(mtu)
	}
	return out
}
