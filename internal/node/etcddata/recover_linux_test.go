package etcddata

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/nodetest"
)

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
	if err := Snapshot(t.Context(), best.Machine, &snapshot); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "db")
	if err := os.WriteFile(path, snapshot.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	if found, err := etcd.InspectSnapshot(path); err != nil || found.Revision != revision || found.Keys != 200 {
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
	if left, err := filepath.Glob(best.Path(layout.Etcd, "[^rm]*")); err != nil || len(left) > 0 || len(movedAside(t, best.Machine)) != 1 {
		t.Errorf("beside the data are %q and %d that were moved aside, %v", left, len(movedAside(t, best.Machine)), err)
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
		t.Errorf("it has %d keys, %v", got.Count, err)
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
	if s, err := Check(t.Context(), e.Machine); err != nil || s != (node.EtcdCheck{}) {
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
