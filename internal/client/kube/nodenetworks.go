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

	SecondaryPods netip.Prefix // in a dual-stack cluster; Address and Pods are of the primary IP family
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
	var ranges [2]netip.Prefix
	copy(ranges[:], PodRanges(n))
	out.Pods, out.SecondaryPods = ranges[0], ranges[1]
	if address, err := netip.ParseAddr(subnetlease.ClaimOf(n).In(out.Pods, false).Address); err == nil {
		out.Address = address
	}
	if mtu, err := strconv.ParseUint(n.Annotations["slipway.dev/pod-mtu"], 10, 16); err == nil {
		out.MTU = int(mtu)
	}
	return out
}

// PodRanges returns the pod range of n in each IP family, the primary one first.
func PodRanges(n *corev1.Node) (out []netip.Prefix) {
	for _, text := range append([]string{n.Spec.PodCIDR}, n.Spec.PodCIDRs[min(1, len(n.Spec.PodCIDRs)):]...) {
		if pods, err := netip.ParsePrefix(text); err == nil {
			out = append(out, pods)
		}
	}
	return out
}
