package config

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// HostnameLabel is the label by which a nodes attribute selects one node. Its value is the node's name.
const HostnameLabel = "kubernetes.io/hostname"

// nodeLabels reads the labels attribute of a node. It refuses those that Kubernetes or Slipway sets itself.
func nodeLabels(s hclfile.Section, role Role) map[string]string {
	labels := readLabels(s, "labels", "is set by Kubernetes and Slipway themselves",
		HostnameLabel, "kubernetes.io/os", "kubernetes.io/arch", layout.ControlPlaneRole)
	if role == LoadBalancer && len(labels) > 0 {
		s.Errorf(s.At("labels"), "Labels on a load balancer", "A load-balancer node does not join the cluster, so it has no labels. Remove them.")
		return nil
	}
	return labels
}

// selector reads the nodes attribute of a block: the labels that a node must have.
func selector(s hclfile.Section) map[string]string {
	return readLabels(s, "nodes", "is not known before a node runs", "kubernetes.io/os", "kubernetes.io/arch")
}

// readLabels reads the attribute name as labels. It refuses the reserved keys, with the reason why.
func readLabels(s hclfile.Section, name, why string, reserved ...string) map[string]string {
	pairs, ok := s.Pairs(name)
	if !ok {
		return nil
	}
	out := map[string]string{}
	for _, p := range pairs {
		if wrong := content.IsLabelKey(p.Key); len(wrong) > 0 {
			s.Errorf(p.At, "Bad label", "The key %q is not one Kubernetes takes: %s.", p.Key, brief(wrong[0]))
			continue
		}
		if wrong := content.IsLabelValue(p.Value); len(wrong) > 0 {
			s.Errorf(p.At, "Bad label", "The value %q of %q is not one Kubernetes takes: %s.", p.Value, p.Key, brief(wrong[0]))
			continue
		}
		if slices.Contains(reserved, p.Key) {
			s.Errorf(p.At, "Reserved label", "%s %s. Remove it, or use a key of your own.", p.Key, why)
			continue
		}
		out[p.Key] = p.Value
	}
	return out
}

// isOneOf reports whether n runs pods and has all of the labels. n has those of its block, [HostnameLabel], and the role
// of a control plane.
func (n Node) isOneOf(labels map[string]string) bool {
	if n.Role == LoadBalancer {
		return false
	}
	own := map[string]string{HostnameLabel: n.Name}
	if n.Role == ControlPlane {
		own[layout.ControlPlaneRole] = ""
	}
	maps.Copy(own, n.Labels)
	for key, value := range labels {
		if has, ok := own[key]; !ok || has != value {
			return false
		}
	}
	return true
}

// brief leaves out the examples and the pattern that Kubernetes adds to its rules.
func brief(rule string) string {
	text, _, _ := strings.Cut(rule, " (e.g.")
	return text
}
