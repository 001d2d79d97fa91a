package etcddata

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node/nodetest"
)

const (
	databaseFile = layout.EtcdMember + "/snap/db"
	firstLogFile = layout.EtcdWAL + "/0000000000000000-0000000000000000.wal"
)

// stoppedMember returns a member that has stopped after 50 writes and some more, its database as it was before those, and
// its last revision.
func stoppedMember(t *testing.T) (e *etcdMember, earlier string, revision int64) {
	t.Helper()
	needtest.Root(t, "make a network namespace")
	e = newMember(t, t.TempDir(), "a")
	e.start("a=unix://p-a:1", "new")
	api, ctx := e.api(), t.Context()
	database := func() string {
		if _, err := api.Defragment(ctx, api.Endpoints()[0]); err != nil { // it commits the database
			t.Fatal(err)
		}
		return nodetest.Read(t, e.Machine, databaseFile)
	}
	for i := range 50 {
		if _, err := api.Put(ctx, fmt.Sprint("/registry/", i), strings.Repeat("x", 500)); err != nil {
			t.Fatal(err)
		}
	}
	earlier = database()
	lease, err := api.Grant(ctx, 3600)
	if err != nil {
		t.Fatal(err)
	}
	for _, op := range []clientv3.Op{
		clientv3.OpPut("/registry/leased", "x", clientv3.WithLease(lease.ID)),
		clientv3.OpDelete("/registry/1", clientv3.WithPrefix()),
		clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision("/registry/0"), "=", 2)},
			[]clientv3.Op{clientv3.OpPut("/registry/0", "y")}, []clientv3.Op{clientv3.OpGet("/registry/0")}),
		clientv3.OpTxn([]clientv3.Cmp{clientv3.Compare(clientv3.ModRevision("/registry/0"), "=", 2)},
			[]clientv3.Op{clientv3.OpPut("/registry/0", "z")}, []clientv3.Op{clientv3.OpGet("/registry/0")}),
	} {
		if _, err := api.Do(ctx, op); err != nil {
			t.Fatal(err)
		}
	}
	database()
	e.kill()
	return e, earlier, 1 + 50 + 3
}

// zeroed returns text with zeros from the offset on.
func zeroed(text string, from int) string {
	return text[:from] + strings.Repeat("\x00", len(text)-from)
}

// TestCheckOfLostData: data is broken, or has all that was acknowledged.
func TestCheckOfLostData(t *testing.T) {
	e, _, revision := stoppedMember(t)
	db, log := nodetest.Read(t, e.Machine, databaseFile), nodetest.Read(t, e.Machine, firstLogFile)[:1<<20]
	const missing = "missing"
	for name, test := range map[string]struct{ db, log, broken string }{
		"database zeroed":    {zeroed(db, 8192), log, "snap/db is damaged"},
		"database truncated": {db[:16384], log, "snap/db is damaged"},
		"database empty":     {"", log, ""}, // the log still begins with the first entry
		"database missing":   {missing, log, ""},
		"log zeroed":         {db, zeroed(log, 0), "no beginning"},
		"log half zeroed":    {db, zeroed(log, 16384), "log is damaged"},
		"log truncated":      {db, log[:16384], "log is damaged"},
		"log empty":          {db, "", "no beginning"},
		"log missing":        {db, missing, "log is missing"},
	} {
		for path, content := range map[string]string{databaseFile: test.db, firstLogFile: test.log} {
			nodetest.Write(t, e.Machine, path, content)
			err := os.Chown(e.Path(path), etcdUser, etcdGroup)
			if content == missing {
				err = os.Remove(e.Path(path))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		s, err := Check(t.Context(), e.Machine)
		if err != nil || !s.HasData || s.Untried != "" || !strings.Contains(s.Broken, test.broken) ||
			test.broken == "" && (s.Broken != "" || s.Revision != revision) {
			t.Errorf("%s: %+v, %v; want broken %q", name, s, err, test.broken)
		}
		t.Logf("%s: %q", name, s.Broken)
	}
}

// TestSalvage: the snapshot of a member's directory is what etcd itself had made of the log.
func TestSalvage(t *testing.T) {
	e, earlier, revision := stoppedMember(t)
	want, err := etcd.HashFile(e.Path(databaseFile))
	if err != nil || want.Revision != revision {
		t.Fatalf("etcd has %+v, %v; want revision %d", want, err, revision)
	}
	nodetest.Write(t, e.Machine, databaseFile, earlier)
	salvage := func(path string) (snapshot []byte, h etcd.Hash, err error) {
		var out bytes.Buffer
		if err := etcd.Salvage(t.Context(), e.Path(path), t.TempDir(), &out); err != nil {
			return nil, h, err
		}
		passed, err := etcd.PassSnapshot(etcd.Passage{To: io.Discard, Temp: t.TempDir()}, func(w io.Writer) error {
			return pipe.Compress(w, pipe.Copier(bytes.NewReader(out.Bytes())))
		})
		return out.Bytes(), passed.Hash, err
	}
	first, _, _ := salvage(layout.EtcdMember)
	for _, path := range []string{layout.EtcdMember, layout.Etcd} {
		if again, got, err := salvage(path); err != nil || got != want || !bytes.Equal(first, again) {
			t.Errorf("%s: %+v, %v; want %+v; the same bytes again: %t", path, got, err, want, bytes.Equal(first, again))
		}
	}

	nodetest.Write(t, e.Machine, firstLogFile, "")
	if _, _, err := salvage(layout.EtcdMember); err == nil || !strings.Contains(err.Error(), "snap/db alone can be restored") {
		t.Errorf("with an empty log: %v", err)
	}
	if _, got, err := salvage(databaseFile); err != nil || got.Revision != 51 {
		t.Errorf("the database alone: %+v, %v", got, err)
	}
	nodetest.Write(t, e.Machine, databaseFile, zeroed(earlier, 8192))
	if _, _, err := salvage(databaseFile); err == nil || !strings.Contains(err.Error(), "it is damaged") {
		t.Errorf("a zeroed database: %v", err)
	}
}
