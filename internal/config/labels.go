package config

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// Taint is one node taint.
type Taint struct {
	Key, Value, Effect string
}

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

// taints reads taints as kubectl writes them: key=value:Effect or key:Effect. Nil means that
// nothing was said, which leaves a control plane its usual taint; an empty list takes that away.
func taints(s hclfile.Section, role Role) []Taint {
	items, ok := s.List("taints")
	if !ok {
		return nil
	}
	if role == LoadBalancer && len(items) > 0 {
		s.Errorf(s.At("taints"), "Taints on a load balancer", "A load-balancer node does not join the cluster, so it has no taints. Remove them.")
		return nil
	}
	out := []Taint{}
	for _, it := range items {
		t, wrong := parseTaint(it.Value)
		if wrong == "" && slices.ContainsFunc(out, func(o Taint) bool { return o.Key == t.Key && o.Effect == t.Effect }) {
			wrong = "there is one of that key and effect already"
		}
		if wrong != "" {
			s.Errorf(it.At, "Bad taint", "%q: %s Expected key=value:Effect or key:Effect, such as \"dedicated=gpu:NoSchedule\".", it.Value, hclfile.Sentence(wrong))
			continue
		}
		out = append(out, t)
	}
	return out
}

// brief leaves out the examples and the pattern that Kubernetes adds to its rules.
func brief(rule string) string {
	text, _, _ := strings.Cut(rule, " (e.g.")
	return text
}

// ParseTaint reads a taint as it is written in a file: key=value:Effect or key:Effect.
func ParseTaint(text string) (Taint, error) {
	t, wrong := parseTaint(text)
	if wrong != "" {
		return t, fmt.Errorf("%q: %s Expected key=value:Effect or key:Effect, such as \"dedicated=gpu:NoSchedule\"", text, hclfile.Sentence(wrong))
	}
	return t, nil
}

func parseTaint(text string) (t Taint, wrong string) {
	effects := []string{"NoSchedule", "PreferNoSchedule", "NoExecute"}
	i := strings.LastIndexByte(text, ':')
	if i < 0 {
		return t, "it names no effect"
	}
	t.Key, t.Value, _ = strings.Cut(text[:i], "=")
	t.Effect = text[i+1:]
	if !slices.Contains(effects, t.Effect) {
		return t, "the effect must be " + hclfile.AnyOf(effects) + "." + hclfile.Suggest(t.Effect, effects)
	}
	if bad := content.IsLabelKey(t.Key); len(bad) > 0 {
		return t, "bad key: " + brief(bad[0])
	}
	if bad := content.IsLabelValue(t.Value); len(bad) > 0 {
		return t, "bad value: " + brief(bad[0])
	}
	if strings.HasPrefix(t.Key, "node.kubernetes.io/") {
		return t, "taints of node.kubernetes.io/ are set and removed by Kubernetes itself"
	}
	return t, ""
}

// String is the taint as kubectl writes it: key=value:Effect, or key:Effect.
func (t Taint) String() string {
	key := t.Key
	if t.Value != "" {
		key += "=" + t.Value
	}
	return key + ":" + t.Effect
}
