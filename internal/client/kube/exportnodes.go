package kube

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/distro/kube/lost"
)

// ExportedNode holds what a cluster file would declare about a Node. It omits the labels and taints that Kubernetes sets
// itself.
type ExportedNode struct {
	Name             string
	Address          string     // its InternalIP
	SecondaryAddress netip.Addr // its InternalIP of the other IP family, if any
	ControlPlane     bool
	Labels           map[string]string // nil where there are none
	Taints           []corev1.Taint
}

// ExportNodes returns all nodes without the labels and taints that Kubernetes sets. Control planes come first, and each
// group is sorted by name.
func (c *Client) ExportNodes(ctx context.Context) ([]ExportedNode, error) {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	var out []ExportedNode
	for _, n := range nodes {
		out = append(out, liveNode(&n))
	}
	slices.SortFunc(out, func(a, b ExportedNode) int {
		if a.ControlPlane != b.ControlPlane {
			if a.ControlPlane {
				return -1
			}
			return 1
		}
		return strings.Compare(a.Name, b.Name)
	})
	return out, nil
}

func liveNode(n *corev1.Node) ExportedNode {
	m := nodeSummary(n)
	out := ExportedNode{Name: n.Name, Address: m.Address, ControlPlane: slices.Contains(m.Roles, "control-plane")}
	if all := InternalAddresses(n); len(all) > 1 {
		out.SecondaryAddress = all[1]
	}
	for key, value := range n.Labels {
		if kubernetesOwn(key) {
			continue
		}
		if out.Labels == nil {
			out.Labels = map[string]string{}
		}
		out.Labels[key] = value
	}
	for _, t := range n.Spec.Taints {
		if !strings.HasPrefix(t.Key, "node.kubernetes.io/") &&
			!strings.HasPrefix(t.Key, "node.cloudprovider.kubernetes.io/") && t.Key != lost.Taint { // those come and go
			out.Taints = append(out.Taints, corev1.Taint{Key: t.Key, Value: t.Value, Effect: t.Effect})
		}
	}
	return out
}

// kubernetesOwn reports whether Kubernetes or one of its tools sets the label.
func kubernetesOwn(key string) bool {
	if key == corev1.LabelTopologyZone || key == corev1.LabelTopologyRegion || key == corev1.LabelInstanceTypeStable {
		return false // on bare metal, people say these
	}
	domain, _, prefixed := strings.Cut(key, "/")
	return prefixed && (domain == "kubernetes.io" || strings.HasSuffix(domain, ".kubernetes.io") ||
		domain == "k8s.io" || strings.HasSuffix(domain, ".k8s.io"))
}
