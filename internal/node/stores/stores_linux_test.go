package stores

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// repair wants unit to have damage in the files want, and none after they were moved aside.
func repair(t *testing.T, m machine.Machine, unit string, want ...string) {
	t.Helper()
	found, err := Find(t.Context(), m, unit)
	var got []string
	for _, d := range found {
		got = append(got, d.Path)
	}
	if d := cmp.Diff(want, got); err != nil || d != "" {
		t.Fatalf("%v; damaged (-want +got):\n%s", err, d)
	}
	if err := MoveAside(t.Context(), m, found); err != nil {
		t.Fatal(err)
	}
	if left, err := Find(t.Context(), m, unit); err != nil || len(left) > 0 {
		t.Errorf("afterwards: %v, %v", left, err)
	}
}

func wantAside(t *testing.T, m machine.Machine, pattern string) {
	t.Helper()
	if found, err := filepath.Glob(m.Path(pattern)); err != nil || len(found) != 1 {
		t.Errorf("%s matches %q, %v", pattern, found, err)
	}
}

func TestKubeletCheckpoints(t *testing.T) {
	const cpus, allocated = layout.Kubelet + "/cpu_manager_state", layout.Kubelet + "/allocated_pods_state"
	m, bin := nodetest.New(t), t.TempDir()
	journal := fmt.Sprintf(`#!/bin/sh
echo '%d.000000 w-1 kubelet[7]: panic: could not restore state from checkpoint: checkpoint is corrupted, please delete "%s" before'
`, time.Now().Add(-10*time.Second).Unix(), allocated)
	if err := os.WriteFile(filepath.Join(bin, "journalctl"), []byte(journal), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin)
	nodetest.Write(t, m, cpus, `{"policyName":"no`)
	nodetest.Write(t, m, allocated, `{}`)
	repair(t, m, layout.KubeletService, cpus) // the other was written after the kubelet refused it
	wantAside(t, m, cpus+".damaged-*")

	if err := os.Chtimes(m.Path(allocated), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
		t.Fatal(err)
	}
	repair(t, m, layout.KubeletService, allocated)
}

func TestContainerdStore(t *testing.T) {
	m := nodetest.New(t)
	repair(t, m, layout.ContainerdService) // it has never run
	nodetest.Write(t, m, containerd.Database, "no database")
	nodetest.Write(t, m, containerd.Snapshots+"/1/fs/written", "by a container")
	nodetest.Write(t, m, layout.PodAddresses+"/10.244.0.2", "")
	repair(t, m, layout.ContainerdService, containerd.Database, containerd.SnapshotsDatabase)
	wantAside(t, m, containerd.Snapshots+".damaged-*/1/fs/written")
	if nodetest.Has(m, layout.PodAddresses) {
		t.Error("the addresses of the pods are still taken")
	}
}

func TestInventoryComesBackFromItsCopy(t *testing.T) {
	m := nodetest.New(t)
	want := &inventory.Inventory{Cluster: "one", Node: "w-1", Entries: []*inventory.Entry{{ID: "file /a", Saved: true}}}
	if err := inventory.Write(m, want); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{node.InventoryFile, node.InventoryCopy, node.InventoryFile} {
		nodetest.Write(t, m, path, "\x00\x00")
		repair(t, m, Own, path)
		if got, err := inventory.Read(m); err != nil || !cmp.Equal(want, got) {
			t.Fatalf("after damage to %s: %+v, %v", path, got, err)
		}
	}
}
