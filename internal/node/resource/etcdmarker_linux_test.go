package resource_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/bbolt"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestMissingDataIsNotBegunAgain takes away the disk that holds a file with Once.
func TestMissingDataIsNotBegunAgain(t *testing.T) {
	m := nodetest.New(t)
	mark := layout.EtcdMark + "0123456789abcdef"
	s := node.State{Version: node.StateVersion, Cluster: "c", Node: "cp-1", Resources: []node.Resource{{File: &node.File{Path: mark, Mode: 0o600, User: os.Getuid(), Group: os.Getgid(), Content: []byte("x"), Once: "where is the disk?"}}}}
	data := func(want node.EtcdDataState) {
		t.Helper()
		inv, err := inventory.Read(m)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := etcddata.State(m, inv); err != nil || got != want {
			t.Errorf("etcd's data: %q, %v, want %q", got, err, want)
		}
	}
	if err := converge.Converge(t.Context(), m, s); err != nil {
		t.Fatal(err)
	}
	data(node.NoEtcdData)
	nodetest.Write(t, m, layout.EtcdWAL+"/0.wal", "log")
	nodetest.Write(t, m, mark+layout.EtcdStarted, "")
	data(node.EtcdDataPresent)
	for _, lost := range []string{layout.EtcdWAL + "/0.wal", layout.EtcdWAL} {
		if err := os.Remove(m.Path(lost)); err != nil {
			t.Fatal(err)
		}
		data(node.EtcdDataMissing)
	}
	if err := os.Remove(m.Path(mark + layout.EtcdStarted)); err != nil { // as with kubeadm's etcd
		t.Fatal(err)
	}
	for applied, want := range []node.EtcdDataState{node.NoEtcdData, node.EtcdDataMissing} {
		writeDatabase(t, m.Path(layout.EtcdMember, "snap", "db"), byte(applied))
		data(want)
	}
	if err := os.RemoveAll(m.Path(layout.EtcdMember)); err != nil {
		t.Fatal(err)
	}
	data(node.EtcdDataMissing)
	changes, err := converge.Diff(t.Context(), m, s)
	if err != nil || len(changes) == 0 || changes[len(changes)-1].Reason != "where is the disk?" {
		t.Errorf("the difference does not say what is wrong: %+v, %v", changes, err)
	}
	for range 2 {
		if err := converge.Converge(t.Context(), m, s); err == nil || !strings.Contains(err.Error(), "where is the disk?") {
			t.Errorf("the data is begun again: %v", err)
		}
	}
	if nodetest.Has(m, layout.EtcdMember) {
		t.Error("something was made where the data belongs")
	}
	aside := m.Path(layout.Etcd, "removed-20260101T000000Z")
	if err := os.MkdirAll(aside, 0o700); err != nil {
		t.Fatal(err)
	}
	data(node.EtcdDataMissing) // it lies under the mount point, and says nothing of the disk
	write := func(path string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(aside, filepath.Base(mark)))
	data(node.EtcdDataAside)

	// Data comes back that has another's mark, and then none, like kubeadm's.
	write(m.Path(layout.EtcdWAL, "0.wal"))
	write(m.Path(layout.EtcdMark + "fedcba9876543210"))
	data(node.EtcdDataForeign)
	if err := converge.Converge(t.Context(), m, s); err == nil || !strings.Contains(err.Error(), "belongs to another etcd member") {
		t.Errorf("another's data is taken: %v", err)
	}
	if err := os.Remove(m.Path(layout.EtcdMark + "fedcba9876543210")); err != nil {
		t.Fatal(err)
	}
	data(node.EtcdDataPresent)
	if err := converge.Converge(t.Context(), m, s); err != nil || !nodetest.Has(m, mark) {
		t.Errorf("data without a mark gets none: %v", err)
	}
}

// TestFileMadeByARunThatWasCutOff: it had no time to remember the file.
func TestFileMadeByARunThatWasCutOff(t *testing.T) {
	m := nodetest.New(t)
	f := &node.File{Path: layout.EtcdMark + "0123456789abcdef", Mode: 0o600, User: os.Getuid(), Group: os.Getgid(), Content: []byte("x"), Once: "where is the disk?"}
	s := node.State{Version: node.StateVersion, Cluster: "c", Node: "cp-1", Resources: []node.Resource{{File: f}}}
	if err := os.MkdirAll(m.Path(layout.EtcdMember), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(m.Path(f.Path), f.Content, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := converge.Converge(t.Context(), m, s); err != nil {
		t.Fatal(err)
	}
	if err := os.RemoveAll(m.Path(layout.EtcdMember)); err != nil {
		t.Fatal(err)
	}
	if err := converge.Converge(t.Context(), m, s); err == nil {
		t.Error("the data is begun again")
	}
}

// writeDatabase makes etcd's database, with the index of the last applied entry.
func writeDatabase(t *testing.T, path string, applied byte) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := db.Update(func(tx *bbolt.Tx) error {
		meta, err := tx.CreateBucketIfNotExists([]byte("meta"))
		if err != nil {
			return err
		}
		return meta.Put([]byte("consistent_index"), []byte{0, 0, 0, 0, 0, 0, 0, applied})
	}); err != nil {
		t.Fatal(err)
	}
}
