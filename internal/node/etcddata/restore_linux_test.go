package etcddata

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/needtest"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// withEtcdutl gives the machine a program that makes a data directory as etcdutl does, and takes down what it was asked. The real one
// is at work in the lab's tests.
func withEtcdutl(t *testing.T, m machine.Machine, more string) {
	t.Helper()
	nodetest.Write(t, m, etcdutl, `#!/bin/sh
set -e
echo "$@" >> `+m.Path("/asked")+`
for a; do case "$a" in --data-dir=*) d=${a#--data-dir=};; esac; done
`+more+`
mkdir -p "$d/member/snap" "$d/member/wal"; cp "$3" "$d/member/snap/db"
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

func origin(t *testing.T, m machine.Machine) node.EtcdOrigin {
	t.Helper()
	got, err := Origin(m)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

// movedAside are the databases that were moved aside.
func movedAside(t *testing.T, m machine.Machine) (out []string) {
	t.Helper()
	found, err := filepath.Glob(m.Path(layout.Etcd, "removed-*/member/snap/db"))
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
	m, ctx := nodetest.New(t), context.Background()
	withEtcdutl(t, m, "")
	if got := origin(t, m); got != (node.EtcdOrigin{}) {
		t.Errorf("a bare machine has %+v", got)
	}
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/db", "old")
	if err := Restore(ctx, m, restoreOf("a", "new"), strings.NewReader("new")); err != nil {
		t.Fatal(err)
	}
	if got := origin(t, m); got != (node.EtcdOrigin{ID: "a", HasData: true}) {
		t.Errorf("it has %+v", got)
	}
	if got := nodetest.Read(t, m, "/var/lib/etcd/member/snap/db"); got != "new" {
		t.Errorf("the data is %q", got)
	}
	want := "--name=cp-1 --initial-cluster=cp-1=https://10.0.0.11:2380 --initial-cluster-token=t-a --initial-advertise-peer-urls=https://10.0.0.11:2380 --bump-revision=1000 --mark-compacted\n"
	if asked := nodetest.Read(t, m, "/asked"); !strings.HasSuffix(asked, want) {
		t.Errorf("etcdutl was asked %q", asked)
	}

	// Since then it has served: the same restore leaves it, and another moves it aside.
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/db", "served")
	if err := Restore(ctx, m, restoreOf("a", "new"), strings.NewReader("new")); err != nil {
		t.Fatal(err)
	}
	if got := nodetest.Read(t, m, "/var/lib/etcd/member/snap/db"); got != "served" {
		t.Errorf("restored on top of data that has served: %q", got)
	}
	if err := Restore(ctx, m, restoreOf("b", "newer"), strings.NewReader("newer")); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"old", "served"}, movedAside(t, m)); d != "" {
		t.Errorf("moved aside (-want +got):\n%s", d)
	}
	left, err := os.ReadDir(m.Path(layout.Etcd))
	if err != nil || len(left) != 3 { // the data, and twice what was aside
		t.Errorf("left: %v, %v", left, err)
	}
}

// TestSeedKeepsEtcdOut: whoever owns the directory could exchange what root makes in it.
func TestSeedKeepsEtcdOut(t *testing.T) {
	needtest.Root(t, "give files away")
	m := nodetest.New(t)
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/db", "old")
	if err := os.Chown(m.Path(layout.Etcd), 379, 379); err != nil {
		t.Fatal(err)
	}
	withEtcdutl(t, m, `test "$(stat -c %u `+m.Path(layout.Etcd)+`)" = 0`)
	if err := Restore(t.Context(), m, restoreOf("a", "new"), strings.NewReader("new")); err != nil {
		t.Error(err)
	}
}

// endless is a snapshot that never ends.
type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

func TestSeedRefuses(t *testing.T) {
	m, ctx := nodetest.New(t), context.Background()
	withEtcdutl(t, m, "")
	nodetest.Write(t, m, "/var/lib/etcd/member/snap/db", "old")
	wants := func(err error, part string) {
		t.Helper()
		if err == nil || !strings.Contains(err.Error(), part) {
			t.Errorf("%v does not say %q", err, part)
		}
		if got := nodetest.Read(t, m, "/var/lib/etcd/member/snap/db"); got != "old" || len(movedAside(t, m)) > 0 {
			t.Errorf("the data is %q, aside %q", got, movedAside(t, m))
		}
	}
	wants(Restore(ctx, m, restoreOf("a", "new"), strings.NewReader("ne")), "arrived damaged")
	wants(Restore(ctx, m, restoreOf("a", "new"), endless{}), "more of it than the 3 bytes")
	huge := restoreOf("a", "new")
	huge.Size = 1 << 60
	wants(Restore(ctx, m, huge, endless{}), "free some space")
	wants(Restore(ctx, m, restoreOf("../a", "new"), strings.NewReader("new")), "no name of a restore")
	withEtcdutl(t, m, "echo no space left >&2; exit 1")
	wants(Restore(ctx, m, restoreOf("a", "new"), strings.NewReader("new")), "no space left")

	etcd := nodetest.StartPod(t, m, "etcd")
	wants(Restore(ctx, m, restoreOf("a", "new"), strings.NewReader("new")), "etcd runs")
	if got := origin(t, m); !got.Running || got.ID != "" {
		t.Errorf("it has %+v", got)
	}
	etcd()
	withEtcdutl(t, m, "")
	if err := Restore(ctx, m, restoreOf("a", "new"), strings.NewReader("new")); err != nil { // over what was cut off
		t.Error(err)
	}
}

const etcdutl = layout.Programs + "/etcdutl"
