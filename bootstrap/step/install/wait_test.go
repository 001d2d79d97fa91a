package install

import (
	"testing"

	"github.com/slipway/slipway/internal/node"
)

// TestHopeless: a controller manager ends whenever its API server restarts. That says nothing of a change that did not touch it.
func TestHopeless(t *testing.T) {
	changes := []node.Change{{ID: "file /etc/kubernetes/manifests/kube-apiserver.yaml"}}
	for name, test := range map[string]struct {
		ended map[string]int
		want  bool
	}{
		"none ended":       {nil, false},
		"a few times":      {map[string]int{"kube-apiserver": tooManyCrashes - 1}, false},
		"again and again":  {map[string]int{"kube-apiserver": tooManyCrashes}, true},
		"one from earlier": {map[string]int{"kube-controller-manager": 40}, false},
	} {
		if got := isCrashLooping(node.WaitResult{Exits: test.ended}, changes); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}
