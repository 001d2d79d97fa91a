package clean

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestCleanMovesCopiesAside(t *testing.T) {
	checkCopies(t, nodetest.New(t), false)
	checkCopies(t, nodetest.New(t), true)
}

func TestCleanMovesCopiesToAnotherDisk(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	nodetest.Mount(t, m, "", layout.Home)
	checkCopies(t, m, false)
}

// checkCopies cleans m. Its snapshot and its archive must stay unless purge is set, and its keys must go.
func checkCopies(t *testing.T, m machine.Machine, purge bool) {
	t.Helper()
	want := map[string]bool{"snapshots/a.db": !purge, "backups/a.slipway": !purge, "pki/ca.key": false}
	for name := range want {
		nodetest.Write(t, m, layout.LocalState+"/"+name, name)
	}
	if err := Clean(t.Context(), m, node.CleanRequest{Purge: purge}); err != nil {
		t.Fatal(err)
	}
	for name, kept := range want {
		found, err := filepath.Glob(m.Path(layout.Removed, "*", name))
		if err != nil || (len(found) == 1) != kept || nodetest.Has(m, layout.LocalState) {
			t.Fatalf("%s: %v\n%s", name, err, nodetest.Tree(t, m))
		}
		for _, path := range found {
			if text, err := os.ReadFile(path); string(text) != name {
				t.Errorf("%s: %q, %v", path, text, err)
			}
		}
	}
}
