// Package nodesummary copies what admission policies need to know about Nodes into the annotations of one Namespace.
// kubelet-approver writes the summary, and slipway's policies take that Namespace as their parameter.
// See docs/decisions/0066-admission-confines-workers-and-tenants.md.
package nodesummary

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
)

// Namespace holds the summary. API servers create it in every cluster.
const Namespace = corev1.NamespaceNodeLease

// Each annotation is a sorted list, separated by spaces. It is missing if the list is not known or too long.
const (
	// Addresses lists the IP addresses that Nodes report, in their standard form.
	Addresses = "slipway.dev/node-addresses"
	// TaintedControlPlanes lists the names of the control planes whose taint keeps workloads away.
	TaintedControlPlanes = "slipway.dev/tainted-control-planes"
)

const (
	controlPlaneRole = "node-role.kubernetes.io/control-plane"
	// maxNodeAddresses keeps one kubelet from filling the list. An honest one reports one address for each IP family.
	maxNodeAddresses = 32
	// maxListBytes leaves room for other annotations. Kubernetes allows 256 KiB in all.
	maxListBytes = 240 << 10
)

// Check returns an error unless annotations, those of [Namespace], hold the whole summary of nodes.
func Check(annotations map[string]string, nodes []corev1.Node) error {
	pointers := make([]*corev1.Node, len(nodes))
	for i := range nodes {
		pointers[i] = &nodes[i]
	}
	summary := summarize(pointers)
	for _, key := range []string{Addresses, TaintedControlPlanes} {
		want, fits := summary[key]
		if !fits {
			return fmt.Errorf("the annotation %s would exceed %d KiB; delete the Nodes that are not yours", key, maxListBytes>>10)
		}
		if got, exists := annotations[key]; !exists || got != want {
			return fmt.Errorf("the annotation %s of the namespace %s is missing or out of date", key, Namespace)
		}
	}
	return nil
}

// summarize returns the annotations for nodes.
func summarize(nodes []*corev1.Node) map[string]string {
	lists := map[string][]string{Addresses: nil, TaintedControlPlanes: nil}
	for _, n := range nodes {
		lists[Addresses] = append(lists[Addresses], ipAddresses(n)...)
		if isTaintedControlPlane(n) {
			lists[TaintedControlPlanes] = append(lists[TaintedControlPlanes], n.Name)
		}
	}
	summary := map[string]string{}
	for key, list := range lists {
		slices.Sort(list)
		if text := strings.Join(slices.Compact(list), " "); len(text) <= maxListBytes {
			summary[key] = text
		}
	}
	return summary
}

func ipAddresses(n *corev1.Node) (out []string) {
	for _, reported := range n.Status.Addresses {
		if a, err := netip.ParseAddr(reported.Address); err == nil && len(out) < maxNodeAddresses { // the others are host names
			out = append(out, a.WithZone("").Unmap().String()) // a zone can be any text
		}
	}
	return out
}

func isTaintedControlPlane(n *corev1.Node) bool {
	_, isControlPlane := n.Labels[controlPlaneRole]
	return isControlPlane && slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool {
		return t.Key == controlPlaneRole && t.Effect != corev1.TaintEffectPreferNoSchedule
	})
}
