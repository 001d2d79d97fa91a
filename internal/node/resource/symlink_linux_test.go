package resource_test

import (
	"os"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestALinkTakesThePlaceOfAFile: one of ours from before, or somebody else's, which comes back.
func TestALinkTakesThePlaceOfAFile(t *testing.T) {
	link := node.Resource{File: &node.File{Path: "/bin/kubelet", Link: "kube"}}
	for name, before := range map[string]func(t *testing.T, m machine.Machine){
		"nothing": func(*testing.T, machine.Machine) {},
		"ours": func(t *testing.T, m machine.Machine) {
			if err := converge.Converge(t.Context(), m, nodetest.State(nodetest.File("/bin/kubelet", "a script"))); err != nil {
				t.Fatal(err)
			}
		},
		"theirs": func(t *testing.T, m machine.Machine) { nodetest.Write(t, m, "/bin/kubelet", "their own") },
		"the same link, of which nothing is known": func(t *testing.T, m machine.Machine) {
			nodetest.Write(t, m, "/bin/kube", "")
			if err := os.Symlink("kube", m.Path("/bin/kubelet")); err != nil {
				t.Fatal(err)
			}
		},
	} {
		m := nodetest.New(t)
		before(t, m)
		for range 2 {
			if err := converge.Converge(t.Context(), m, nodetest.State(link)); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if to, err := os.Readlink(m.Path("/bin/kubelet")); to != "kube" {
			t.Errorf("%s: it leads to %q, %v", name, to, err)
		}
		if err := converge.Converge(t.Context(), m, nodetest.State(nodetest.File("/bin/kubelet", "a script again"))); err != nil {
			t.Fatalf("%s: back: %v", name, err)
		}
		if err := converge.Converge(t.Context(), m, nodetest.State()); err != nil {
			t.Fatal(err)
		}
		if there := nodetest.Has(m, "/bin/kubelet"); there != (name == "theirs") {
			t.Errorf("%s: what was there before is there again: %v", name, there)
		}
	}
}
