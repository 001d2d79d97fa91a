package components

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// TestUIDOfAStaticPod: the same as long as the pod is the same, and another's on another node.
func TestUIDOfAStaticPod(t *testing.T) {
	p := staticPod{name: "etcd", node: "cp-1"}
	if a, b := p.uid("x"), p.uid("x"); a != b || len(a) != 32 {
		t.Errorf("%s, then %s", a, b)
	}
	seen := map[string]bool{}
	for _, other := range []staticPod{p, {name: "etcd", node: "cp-2"}, {name: "haproxy", node: "cp-1"}} {
		for _, mark := range []string{"x", "y"} {
			seen[string(other.uid(mark))] = true
		}
	}
	if len(seen) != 6 {
		t.Errorf("%d UIDs of 6 pods", len(seen))
	}
}

func TestKubeletExpandsNothing(t *testing.T) {
	for text, want := range map[string]string{
		"a$$b": "a$$$b", "$(HOME)": "$$(HOME)", "$$(HOME)": "$$$$(HOME)", "$$$": "$$$$$",
		"^robot$nodes$": "^robot$nodes$", // unchanged, or the pod would restart
	} {
		c := staticPod{command: []string{text}, env: []corev1.EnvVar{{Name: "A", Value: text}}}.pod().Spec.Containers[0]
		if c.Command[0] != want || c.Env[0].Value != want {
			t.Errorf("%q: got %q in the command and %q in the environment, want %q", text, c.Command[0], c.Env[0].Value, want)
		}
	}
}
