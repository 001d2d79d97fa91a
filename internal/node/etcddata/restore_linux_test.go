package etcddata

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// withEtcdutl gives the machine a program that makes a data directory as etcdutl does, and takes down what it was asked. The real one
// is at work in the lab's tests.
func withEtcdutl(t *testing.T, m machine.Machine, more string) {
	t.Helper()
	db, err := bbolt.Open(m.Path("/empty.db"), 0o600, nil)
	if err == nil {
		err = errors.Join(db.Update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucketIfNotExists([]byte("key"))
			return err
		}), db.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
	nodetest.Write(t, m, etcdutl, `#!/bin/sh
set -e
echo "$@" >> `+m.Path("/asked")+`
for a; do case "$a" in --data-dir=*) d=${a#--data-dir=};; esac; done
`+more+`
mkdir -p "$d/member/snap" "$d/member/wal"; cp "$3" "$d/member/snap/content"; cp `+m.Path("/empty.db")+` "$d/member/snap/db"
`)
	if err := os.Chmod(m.Path(etcdutl), 0o755); err != nil {
		t.Fatal(err)
	}
}

func restoreOf(id, snapshot string) node.EtcdRestoreRequest {
	sum := sha256.Sum256([]byte(snapshot))
	return node.EtcdRestoreRequest{ID: id, SHA256: hex.EncodeToString(sum[:]), Size: int64(len(snapshot)), Member: "cp-1", PeerURL: "https://10.0.0.11:2380", InitialCluster: "cp-1=https://10.0.0.11:2380", Token: "t-" + id, Revision: 1000,
		Mark: &node.File{Path: layout.EtcdMember + "/of-cp-1", Content: []byte("cp-1")}}
}

// prepare gives m the packed snapshot, and calls [Prepare].
func prepare(t *testing.T, m machine.Machine, r node.EtcdRestoreRequest, snapshot string) error {
	t.Helper()
	var packed bytes.Buffer
	if err := pipe.Compress(&packed, pipe.Copier(strings.NewReader(snapshot))); err != nil {
		t.Fatal(err)
	}
	r.Packed = node.Blob{Digest: node.Hash(packed.Bytes()), Size: int64(packed.Len())}
	if err := m.Blobs().Put(r.Packed.Digest, &packed); err != nil {
		t.Fatal(err)
	}
	return Prepare(t.Context(), m, r)
}

// seed makes both calls of a restore.
func seed(t *testing.T, m machine.Machine, r node.EtcdRestoreRequest, snapshot string) error {
	t.Helper()
	if err := prepare(t, m, r, snapshot); err != nil {
		return err
	}
	return Restore(t.Context(), m, r)
}

func origin(t *testing.T, m machine.Machine) node.EtcdOrigin {
	t.Helper()
	got, err := Origin(m)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// movedAside returns what the named file has in each snap directory that was moved aside.
func movedAside(t *testing.T, m machine.Machine, name string) (out []string) {
	t.Helper()
	found, err := filepath.Glob(m.Path(layout.Etcd, "removed-*/member/snap", name))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range found {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		out = append(out, string(text))
	}
	return out
}

func TestSeed(t *testing.T) {
	m := nodetest.New(t)
	withEtcdutl(t, m, "")
	if got := origin(t, m); got != (node.EtcdOrigin{}) {
		t.Errorf("a bare machine has %+v", got)
	}
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/content", "old")
	if err := seed(t, m, restoreOf("a", "new"), "new"); err != nil {
		t.Fatal(err)
	}
	if got := origin(t, m); got != (node.EtcdOrigin{ID: "a", HasData: true}) {
		t.Errorf("it has %+v", got)
	}
	if got := nodetest.Read(t, m, "/var/lib/etcd/member/snap/content"); got != "new" {
		t.Errorf("the data is %q", got)
	}
	want := "--name=cp-1 --initial-cluster=cp-1=https://10.0.0.11:2380 --initial-cluster-token=t-a --initial-advertise-peer-urls=https://10.0.0.11:2380 --bump-revision=1000 --mark-compacted\n"
	if asked := nodetest.Read(t, m, "/asked"); !strings.HasSuffix(asked, want) {
		t.Errorf("etcdutl was asked %q", asked)
	}

	// Since then it has served: the same restore leaves it, and another moves it aside.
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/content", "served")
	if err := seed(t, m, restoreOf("a", "new"), "new"); err != nil {
		t.Fatal(err)
	}
	if got := nodetest.Read(t, m, "/var/lib/etcd/member/snap/content"); got != "served" {
		t.Errorf("restored on top of data that has served: %q", got)
	}
	if err := seed(t, m, restoreOf("b", "newer"), "newer"); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"old", "served"}, movedAside(t, m, "content")); d != "" {
		t.Errorf("moved aside (-want +got):\n%s", d)
	}
	left, err := os.ReadDir(m.Path(layout.Etcd))
	if err != nil || len(left) != 3 { // the data, and twice what was aside
		t.Errorf("left: %v, %v", left, err)
	}
}

// etcd runs while the data is prepared. It keeps its directory, and could exchange what root makes in it.
func TestPreparedDataIsOutOfEtcdsReach(t *testing.T) {
	needtest.Root(t, "give files away")
	m, r := nodetest.New(t), restoreOf("a", "new")
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/content", "old")
	if err := os.Chown(m.Path(layout.Etcd), 379, 379); err != nil {
		t.Fatal(err)
	}
	beside, elsewhere := m.Path(layout.Etcd, "restore-a"), t.TempDir()
	withEtcdutl(t, m, `test "$(stat -c %u `+m.Path(layout.Etcd)+`)" = 379; mv `+beside+` `+beside+`.moved; ln -s `+elsewhere+` `+beside)
	if err := prepare(t, m, r, "new"); err != nil {
		t.Fatal(err)
	}
	if written, err := os.ReadDir(elsewhere); err != nil || len(written) > 0 {
		t.Errorf("root has written %v through the link, %v", written, err)
	}
	if err := errors.Join(os.Remove(beside), os.Rename(beside+".moved", beside), os.Chown(beside, 379, 379)); err != nil {
		t.Fatal(err)
	}
	if err := Restore(t.Context(), m, r); err == nil || !strings.Contains(err.Error(), "is not the folder") {
		t.Errorf("with a folder of etcd's user: got %v, want a refusal", err)
	}
}

func TestSeedRefuses(t *testing.T) {
	m := nodetest.New(t)
	withEtcdutl(t, m, "")
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/content", "old")
	wants := func(err error, part string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%v does not say %q", err, part)
		}
		if got := nodetest.Read(t, m, "/var/lib/etcd/member/snap/content"); got != "old" || len(movedAside(t, m, "content")) > 0 {
			t.Errorf("the data is %q, aside %q", got, movedAside(t, m, "content"))
		}
	}
	wants(seed(t, m, restoreOf("a", "new"), "ne"), "arrived damaged")
	wants(seed(t, m, restoreOf("a", "new"), "new and more"), "more of it than the 3 bytes")
	huge := restoreOf("a", "new")
	huge.Size = 1 << 60
	wants(seed(t, m, huge, "new"), "free some space")
	wants(seed(t, m, restoreOf("../a", "new"), "new"), "no name of a restore")
	withEtcdutl(t, m, "echo no space left >&2; exit 1")
	wants(seed(t, m, restoreOf("a", "new"), "new"), "no space left")

	withEtcdutl(t, m, "")
	etcd := nodetest.StartPod(t, m, "etcd")
	wants(seed(t, m, restoreOf("a", "new"), "new"), "etcd runs")
	if got := origin(t, m); !got.Running || got.ID != "" {
		t.Errorf("it has %+v", got)
	}
	etcd()
	if err := seed(t, m, restoreOf("a", "new"), "new"); err != nil { // over what was cut off
		t.Error(err)
	}
}

const etcdutl = layout.Programs + "/etcdutl"

// TestRevive kills three members right after a write was acknowledged. The one with the latest log has all that was acknowledged, also what
// it did not yet know to be decided; it becomes a cluster with the same identity, which stops the lost when they come back; whoever followed
// the one before has to read anew, and whoever joins gets the same data.
func TestRevive(t *testing.T) {
	needtest.Root(t, "make a network namespace")
	dir, err := os.MkdirTemp("", "recover") // a socket's path must be short
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	const initial = "cp-1=unix://p-cp-1:1,cp-2=unix://p-cp-2:1,cp-3=unix://p-cp-3:1"
	members := []*etcdMember{newMember(t, dir, "cp-1"), newMember(t, dir, "cp-2"), newMember(t, dir, "cp-3")}
	for _, e := range members {
		e.start(initial, "new")
	}
	leader, status := members[0], etcd.Status{}
	for _, e := range members {
		if s, err := e.client().Status(t.Context()); err != nil {
			t.Fatal(err)
		} else if status = s; s.ID == s.Leader {
			leader = e
		}
	}
	api, revision := leader.api(), int64(0)
	if _, err := api.Put(t.Context(), bootstrapTokenKeys+"abcdef", "x"); err != nil {
		t.Fatal(err)
	}
	for i := range 200 {
		put, err := api.Put(t.Context(), "/registry/"+fmt.Sprint(i), "x")
		if err != nil {
			t.Fatal(err)
		}
		revision = put.Header.Revision
	}
	for _, e := range members {
		_ = e.cmd.Process.Kill()
	}
	var best *etcdMember // but the leader, which knows what it has decided
	var newest node.EtcdCheck
	for _, e := range members {
		e.kill()
		s, err := Check(t.Context(), e.Machine)
		if err != nil || !s.HasData || s.Broken+s.Untried != "" {
			t.Fatalf("%s: %+v, %v", e.name, s, err)
		}
		if e != leader && s.Last.Index > newest.Last.Index {
			best, newest = e, s
		}
	}
	if newest.Revision != revision { // the other follower may be behind, because a quorum needs only one
		t.Errorf("%s has revision %d, and %d was acknowledged", best.name, newest.Revision, revision)
	}
	var snapshot bytes.Buffer
	if err := pipe.Unpack(&snapshot, func(w io.Writer) error { return Snapshot(t.Context(), best.Machine, w) }); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, snapshot.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if found, err := etcd.InspectSnapshot(path); err != nil || found.Revision != revision || found.Keys != 201 {
		t.Errorf("the snapshot has %+v, %v; expected revision %d", found, err, revision)
	}

	usual := syscall.Umask(0o077) // as root's is on a hardened machine
	v := node.EtcdRecoverRequest{ID: "r-1", Member: best.name, Revision: 1 << 50}
	for range 2 { // the second time it has nothing to do
		if err := Recover(t.Context(), best.Machine, v); err != nil {
			t.Fatal(err)
		}
	}
	syscall.Umask(usual)
	if left, err := filepath.Glob(best.Path(layout.Etcd, "[^rm]*")); err != nil || len(left) > 0 || len(movedAside(t, best.Machine, "db")) != 1 {
		t.Errorf("beside the data are %q and %d that were moved aside, %v", left, len(movedAside(t, best.Machine, "db")), err)
	}
	if strange, err := files.FindWrongOwner(best.Machine, &node.DataDir{Path: layout.EtcdMember, User: etcdUser, Group: etcdGroup}); err != nil || strange != "" {
		t.Errorf("etcd may not read its data: %s, %v", strange, err)
	}
	best.start(initial, "new")
	now, err := best.client().Status(t.Context())
	if err != nil || now.ClusterID != status.ClusterID || now.Revision < v.Revision {
		t.Errorf("it is %+v, %v", now, err)
	}
	api = best.api()
	if got, err := api.Get(t.Context(), "/registry/", clientv3.WithPrefix()); err != nil || got.Count != 200 {
		t.Errorf("it has %d keys, %v; want all but the join token", got.Count, err)
	}
	if w := <-api.Watch(t.Context(), "/registry/", clientv3.WithPrefix(), clientv3.WithRev(revision+60000)); w.CompactRevision == 0 {
		t.Errorf("a watch from before is told %+v", w)
	}
	for _, e := range members { // back with their old data they are a majority of what they know
		if e != best {
			e.start(initial, "new")
		}
	}
	for _, e := range members {
		if e != best {
			e.ends()
		}
	}
	best.joins(t, api, newMember(t, dir, "cp-4"))
}

// TestSurveyOfDamage: data that etcd cannot start from is told from data that it can.
func TestSurveyOfDamage(t *testing.T) {
	needtest.Root(t, "make a network namespace")
	e := newMember(t, t.TempDir(), "a")
	if s, err := Check(t.Context(), e.Machine); err != nil || !reflect.ValueOf(s).IsZero() {
		t.Errorf("without data: %+v, %v", s, err)
	}
	e.start("a=unix://p-a:1", "new")
	api := e.api()
	for range 5 {
		if _, err := api.Put(t.Context(), "/registry/a", "x"); err != nil {
			t.Fatal(err)
		}
	}
	if s, err := Check(t.Context(), e.Machine); err != nil || s.Revision != 6 || s.Broken+s.Untried != "" { // it goes on meanwhile
		t.Errorf("of one that runs: %+v, %v", s, err)
	}
	e.kill()
	link := e.Path(layout.EtcdMember, "snap/link")
	if err := os.Symlink("db", link); err != nil {
		t.Fatal(err)
	}
	if s, err := Check(t.Context(), e.Machine); err != nil || !strings.Contains(s.Untried, "snap/link is neither a file nor a folder") {
		t.Errorf("with a link: %+v, %v", s, err)
	}
	if err := os.Remove(link); err != nil {
		t.Fatal(err)
	}
	db, log := filepath.Join(layout.EtcdMember, "snap/db"), filepath.Join(layout.EtcdWAL, "0000000000000000-0000000000000000.wal")
	for _, path := range []string{db, log} {
		was := nodetest.Read(t, e.Machine, path)
		spoilt := []byte(was)
		for i := range min(len(spoilt), 64<<10) / 2 {
			spoilt[64+i] ^= 0x5a
		}
		nodetest.Write(t, e.Machine, path, string(spoilt))
		if s, err := Check(t.Context(), e.Machine); err != nil || s.Broken == "" || strings.Contains(s.Broken, "\n") {
			t.Errorf("%s is damaged: %+v, %v", path, s, err)
		} else {
			t.Log(s.Broken)
		}
		nodetest.Write(t, e.Machine, path, was)
	}
}

func TestMoveMemberAside(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, layout.EtcdWAL+"/0.wal", "log")
	to, err := MoveMemberAside(t.Context(), m)
	if err != nil || !strings.HasPrefix(to, m.Path(layout.Etcd, AsidePrefix)) || nodetest.Has(m, layout.EtcdMember) {
		t.Fatalf("moved to %q: %v", to, err)
	}
	if log, err := os.ReadFile(filepath.Join(to, "wal", "0.wal")); string(log) != "log" {
		t.Errorf("the moved log holds %q: %v", log, err)
	}
	if to, err := MoveMemberAside(t.Context(), m); to != "" || err != nil {
		t.Errorf("without data: moved to %q: %v", to, err)
	}
}
