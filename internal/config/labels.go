package config

import (
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// labels reads labels of nodes. Those that Kubernetes or Slipway sets itself are refused:
// the two would overwrite each other for ever.
func labels(s hclfile.Section, name string, role Role) map[string]string {
	pairs, ok := s.Pairs(name)
	if !ok {
		return nil
	}
	if role == LoadBalancer && len(pairs) > 0 {
		s.Errorf(s.At(name), "Labels on a load balancer", "A load-balancer node does not join the cluster, so it has no labels. Remove them.")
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
		if slices.Contains([]string{"kubernetes.io/hostname", "kubernetes.io/os", "kubernetes.io/arch", layout.ControlPlaneRole}, p.Key) {
			s.Errorf(p.At, "Reserved label", "%s is set by Kubernetes and Slipway themselves. Remove it, or use a key of your own.", p.Key)
			continue
		}
		out[p.Key] = p.Value
	}
	return out
}

// isOneOf reports whether n runs pods and has all of the labels.
func (n Node) isOneOf(labels map[string]string) bool {
	if n.Role == LoadBalancer {
		return false
	}
	for key, value := range labels {
		if has, ok := n.Labels[key]; !ok || has != value {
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
