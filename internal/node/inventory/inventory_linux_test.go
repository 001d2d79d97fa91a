package inventory

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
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

// TestReadPathStates checks the spellings that machines have stored. They are literals, so that no rename changes them.
func TestReadPathStates(t *testing.T) {
	for stored, want := range map[string]string{"absent": Absent, "Absent": Absent, "empty": Empty, "used": Used} {
		m := nodetest.New(t)
		nodetest.Write(t, m, node.InventoryFile, `{"version": 4, "found": {"places": {"/etc/cni": "`+stored+`"}}}`)
		inv, err := Read(m)
		if err != nil {
			t.Fatal(err)
		}
		if got := inv.Found.Places["/etc/cni"]; got != want {
			t.Errorf("%q is read as %q, want %q", stored, got, want)
		}
	}
}

func TestOtherVersionsAreRefused(t *testing.T) {
	for _, version := range []int{0, inventoryVersion + 1} {
		m := nodetest.New(t)
		nodetest.Write(t, m, node.InventoryFile, fmt.Sprintf(`{"version": %d, "entries": {}}`, version))
		if _, err := Read(m); err == nil || !strings.Contains(err.Error(), "use the slipway that wrote it") {
			t.Errorf("version %d: %v", version, err)
		}
	}
}

// TestStoredFormats reads the inventory of a worker, as each release has written it. These files must never change.
func TestStoredFormats(t *testing.T) {
	paths, err := filepath.Glob("testdata/stored/*.json")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no release has a file: %v", err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		m := nodetest.New(t)
		nodetest.Write(t, m, node.InventoryFile, string(text))
		if inv, err := Read(m); err != nil || inv.Node != "w-1" || inv.Found == nil || inv.Entry(node.KubeletUnitID) == nil {
			t.Errorf("%s: %+v, %v", path, inv, err)
		}
	}
}
