package inventory

import (
	"slices"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestSparedStays: what a State spares is no orphan until the State says so no more. What images do is tested with a real containerd.
func TestSparedStays(t *testing.T) {
	inv := &Inventory{Entries: []*Entry{{ID: "image old"}, {ID: "image older"}, {ID: "file /etc/one"}}}
	s := nodetest.State(nodetest.File("/etc/one", "1"))
	s.Spared = []node.ResourceID{"image old"}
	ids := func(s node.State) (out []string) {
		for _, e := range inv.Orphans(s) {
			out = append(out, string(e.ID))
		}
		return out
	}
	if got := ids(s); !slices.Equal(got, []string{"image older"}) {
		t.Errorf("orphans %q", got)
	}
	s.Spared = nil
	if got := ids(s); !slices.Equal(got, []string{"image older", "image old"}) {
		t.Errorf("orphans when nothing is spared: %q", got)
	}
}
