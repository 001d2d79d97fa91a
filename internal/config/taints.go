package config

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// Taint is a Kubernetes taint on a node.
type Taint struct {
	Key, Value, Effect string
}

// String returns the taint in kubectl's form: key=value:Effect, or key:Effect.
func (t Taint) String() string {
	key := t.Key
	if t.Value != "" {
		key += "=" + t.Value
	}
	return key + ":" + t.Effect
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
			s.Errorf(it.At, "Bad taint", "%q: %s Expected key=value:Effect or key:Effect, such as \"dedicated=gpu:NoSchedule\".", it.Value, hclfile.EndSentence(wrong))
			continue
		}
		out = append(out, t)
	}
	return out
}

// ParseTaint parses a taint of the form key=value:Effect or key:Effect. It rejects keys below node.kubernetes.io/,
// which Kubernetes manages.
func ParseTaint(text string) (Taint, error) {
	t, wrong := parseTaint(text)
	if wrong != "" {
		return t, fmt.Errorf("%q: %s Expected key=value:Effect or key:Effect, such as \"dedicated=gpu:NoSchedule\"", text, hclfile.EndSentence(wrong))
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
