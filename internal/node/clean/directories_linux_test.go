package clean

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/pki"
)

// TestCleanKeepsEtcdAndTheOwnersFilesOnTheDataDisk begins with the bind mounts missing, as after a failed boot.
func TestCleanKeepsEtcdAndTheOwnersFilesOnTheDataDisk(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	nodetest.Mount(t, m, "", "/data")
	nodetest.Write(t, m, "/data/precious", "")
	nodetest.Write(t, m, layout.Home+"/blobs/sent", "")
	s := node.State{Version: node.StateVersion, Cluster: "c", Node: "n"}
	for _, dir := range layout.DataPaths() {
		s.Resources = append(s.Resources, node.Resource{Mount: &node.Mount{Path: dir, Source: layout.DataSource("/data", dir)}})
	}
	if err := converge.Converge(t.Context(), m, s); err == nil {
		t.Fatal("a data directory that all can write to was accepted")
	}
	if err := errors.Join(os.Chmod(m.Path("/data"), 0o755), converge.Converge(t.Context(), m, s)); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(m.Blobs().Dir + "/sent"); err != nil {
		t.Errorf("the mount hides what was sent before it: %v", err)
	}
	for _, path := range []string{layout.EtcdWAL + "/0.wal", layout.Kubelet + "/pods/x", layout.Containerd + "/x"} {
		nodetest.Write(t, m, path, "")
	}
	for _, dir := range layout.DataPaths() {
		nodetest.Unmount(t, m, dir)
	}

	inv, err := inventory.Read(m)
	if err != nil {
		t.Fatal(err)
	}
	p := resource.NewPass(m, inv, node.State{})
	var said string
	m.Sink = event.SinkFunc(func(e event.Event) { said += e.Message })
	err = errors.Join(mountDataDirectory(t.Context(), p), etcddata.MoveAside(m, node.Owner{Node: "n"}, false), removeBindMounts(t.Context(), p))
	if err != nil {
		t.Fatal(err)
	}
	left, err := filepath.Glob(m.Path("/data/*/*"))
	if err != nil || len(left) != 1 || !nodetest.Has(m, "/data/precious") {
		t.Fatalf("left on the disk: %q, %v", left, err)
	}
	if _, err := os.Stat(left[0] + "/wal/0.wal"); err != nil {
		t.Error(err)
	}
	if !strings.Contains(said, "n:"+left[0]) {
		t.Errorf("the data is in %s, but the message is: %s", left[0], said)
	}
	if state := inventory.PathState(m, layout.Etcd); state != inventory.Empty {
		t.Errorf("%s is %s: it should be unmounted", layout.Etcd, state)
	}
}

func TestCleanKeepsForeignDirectoriesAndArchivesInTheDataDirectory(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	nodetest.Link(t, m, "/mnt/disk", "/data")
	stays := map[string]bool{
		"containerd/theirs": true, "containerd.slipway": true, "etcd/backups/a": true, "kubelet/volumes/a": true,
		"kubelet/pods/a": false, "etcd/member/wal/0.wal": false, "kubelet.slipway": false, "etcd.slipway": false,
	}
	for name := range stays {
		nodetest.Write(t, m, "/mnt/disk/"+name, "")
	}
	const own = "node cp-1 of prod"
	nodetest.Write(t, m, "/mnt/disk/kubelet.slipway", own+"\n")
	nodetest.Write(t, m, "/mnt/disk/etcd.slipway", own+"\n")
	nodetest.Write(t, m, "/mnt/disk/containerd.slipway", "node cp-1 of staging\n")
	inv := &inventory.Inventory{DataMark: own, Entries: []*inventory.Entry{
		{ID: node.KindDir.ID("/mnt/disk/etcd/backups"), Created: true}, {ID: node.KindDir.ID("/mnt/disk/kubelet/volumes"), Created: true},
	}}
	for _, dir := range layout.DataPaths() {
		inv.Entries = append(inv.Entries, &inventory.Entry{ID: node.KindMount.ID(dir), Source: layout.DataSource("/data", dir), Made: true})
	}
	p := resource.NewPass(m, inv, node.State{})
	if err := errors.Join(mountDataDirectory(t.Context(), p), etcddata.MoveAside(m, node.Owner{}, true), removeBindMounts(t.Context(), p)); err != nil {
		t.Fatal(err)
	}
	for name, want := range stays {
		if nodetest.Has(m, "/mnt/disk/"+name) != want {
			t.Errorf("%s should stay: %t", name, want)
		}
	}
}

// TestUnitsMountOnlyTheNodesOwnDisk runs the script with which containerd and the kubelet start.
func TestUnitsMountOnlyTheNodesOwnDisk(t *testing.T) {
	if nodetest.RanWithOwnMounts(t) {
		return
	}
	m := nodetest.NewWithMounts(t)
	nodetest.Write(t, m, "/data/kubelet/x", "")
	nodetest.Write(t, m, layout.Kubelet+"/hidden", "")
	const own = "node cp-1 of prod (ID 12)."
	if err := inventory.Write(m, &inventory.Inventory{DataMark: own}); err != nil {
		t.Fatal(err)
	}
	script := node.Mount{Path: m.Path(layout.Kubelet), Source: m.Path("/data/kubelet")}.Script()
	script = strings.ReplaceAll(script, node.InventoryFile, m.Path(node.InventoryFile))
	mounts := func() bool { return exec.Command("sh", "-ec", script).Run() == nil }
	if mounts() {
		t.Error("the script has mounted a directory without a mark")
	}
	for _, mark := range []string{"", "node cp-1 of prod (ID 1).\n", "node cp-2 of prod (ID 12).\n", own + "\n"} {
		nodetest.Write(t, m, "/data/kubelet.slipway", mark)
		if got, want := mounts(), mark == own+"\n"; got != want {
			t.Errorf("with the mark %q: mounted is %t, want %t", mark, got, want)
		}
	}
}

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

func TestCleanRemovesTheKubeletsKeysFromASharedDirectory(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	nodetest.Write(t, m, layout.Kubelet+"/theirs", "theirs")
	seed := nodetest.File(pki.KubeletClientCurrent, "key")
	seed.File.Renewal = &node.Renewal{ByKubelet: true}
	s := nodetest.State(nodetest.Dir(layout.KubeletPKI), seed)
	convergetest.Converge(t, m, s)
	nodetest.Write(t, m, layout.KubeletPKI+"/kubelet-client-2030-01-01-00-00-00.pem", "rotated key")

	if err := Clean(t.Context(), m, node.CleanRequest{Owner: s.Owner()}); err != nil {
		t.Fatal(err)
	}
	if nodetest.Has(m, layout.KubeletPKI) || !nodetest.Has(m, layout.Kubelet+"/theirs") {
		t.Errorf("left:\n%s", nodetest.Tree(t, m))
	}
}

func TestCleanEmptiesANewDiskExceptForLostAndFound(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	const recovered, emptyDir = layout.Kubelet + "/lost+found/#12", layout.Kubelet + "/pods/a/data"
	nodetest.Write(t, m, recovered, "theirs")
	s := nodetest.State(nodetest.Dir(layout.KubeletPKI))
	convergetest.Converge(t, m, s)
	nodetest.Write(t, m, emptyDir, "ours")

	if err := Clean(t.Context(), m, node.CleanRequest{Owner: s.Owner()}); err != nil {
		t.Fatal(err)
	}
	if nodetest.Has(m, emptyDir) || !nodetest.Has(m, recovered) {
		t.Errorf("left:\n%s", nodetest.Tree(t, m))
	}
}
