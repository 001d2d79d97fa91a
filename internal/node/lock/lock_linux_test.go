package lock

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
)

func TestLockNamesItsHolder(t *testing.T) {
	m := nodetest.New(t)
	var waiting []string
	m.Sink = event.SinkFunc(func(e event.Event) { waiting = append(waiting, e.Message) })
	release, err := acquire(context.Background(), m, 0)
	if err != nil {
		t.Fatal(err)
	}
	pid := fmt.Sprintf("(pid %d)", os.Getpid())
	if _, err := acquire(context.Background(), m, 0); err == nil || !strings.Contains(err.Error(), pid) {
		t.Errorf("%v", err)
	}
	time.AfterFunc(150*time.Millisecond, release)
	again, err := acquire(context.Background(), m, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	if len(waiting) != 1 || !strings.Contains(waiting[0], pid) {
		t.Errorf("events: %v", waiting)
	}
	again()
	if nodetest.Has(m, "/run/slipway") {
		t.Error("the lock's folder is left")
	}
}

// TestLockIsOutOfOthersReach: a user of the machine can hold whatever lies in /run/lock, and put links there. Neither keeps root from
// changing the machine, and root writes through no link.
func TestLockIsOutOfOthersReach(t *testing.T) {
	m := nodetest.New(t)
	precious := m.Path("/etc/precious")
	nodetest.Write(t, m, "/etc/precious", "root's own\n")
	for _, name := range []string{"slipway.lock", "slipway"} {
		link := m.Path("/run/lock", name)
		if err := os.MkdirAll(filepath.Dir(link), 0o777); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(precious, link); err != nil {
			t.Fatal(err)
		}
	}
	held, err := os.Open(precious) // reading is enough to lock it, for ever
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	if err := unix.Flock(int(held.Fd()), unix.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	release, err := acquire(context.Background(), m, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	if info, err := os.Stat(m.Path("/run/slipway")); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the lock's folder: %v, %v", info.Mode(), err)
	}
	if text, err := os.ReadFile(precious); err != nil || string(text) != "root's own\n" {
		t.Errorf("written through a link: %q, %v", text, err)
	}
}

// An operator whose claim was removed must not claim the machine again: others may have changed the cluster since.
func TestLostClaimStaysLost(t *testing.T) {
	m := nodetest.New(t)
	if err := inventory.Write(m, &inventory.Inventory{Cluster: "c", Node: "cp-1"}); err != nil {
		t.Fatal(err)
	}
	again := node.ClaimRequest{Operation: node.Operation{Cluster: "c", Operator: "ann", Claimed: true}, Break: true}
	if got, err := Claim(t.Context(), m, again); got.Granted || !errors.Is(err, errTakenOver) {
		t.Errorf("without a claim: got %+v, %v", got, err)
	}
	if err := writeOperation(m, node.Operation{Cluster: "c", Operator: "bob", Command: "apply"}); err != nil {
		t.Fatal(err)
	}
	long := time.Now().Add(-2 * node.OperationTimeout)
	if err := os.Chtimes(m.Path(node.OperationFile), long, long); err != nil {
		t.Fatal(err)
	}
	if got, err := Claim(t.Context(), m, again); got.Granted || !errors.Is(err, errTakenOver) {
		t.Errorf("after another claim has timed out: got %+v, %v", got, err)
	}
}

// TestLockRefusesAnOpenFolder: whoever could write into the folder may hold what is in it.
func TestLockRefusesAnOpenFolder(t *testing.T) {
	for name, spoil := range map[string]func(dir string) error{
		"open":   func(dir string) error { return os.Chmod(dir, 0o777) },
		"a file": func(dir string) error { return os.WriteFile(dir, nil, 0o600) },
		"a link": func(dir string) error { return os.Symlink(t.TempDir(), dir) },
		"a link in it": func(dir string) error {
			return os.Symlink(filepath.Join(t.TempDir(), "new"), filepath.Join(dir, "lock"))
		},
	} {
		m := nodetest.New(t)
		dir := m.Path("/run/slipway")
		if err := os.MkdirAll(filepath.Dir(dir), 0o755); err != nil {
			t.Fatal(err)
		}
		if name == "open" || name == "a link in it" {
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		if err := spoil(dir); err != nil {
			t.Fatal(err)
		}
		if release, err := acquire(context.Background(), m, 0); err == nil || !strings.Contains(err.Error(), dir) {
			t.Errorf("%s: %v", name, err)
			if err == nil {
				release()
			}
		}
	}
}

// TestLockHasOneHolder while others come and go, each of whom removes the folder.
func TestLockHasOneHolder(t *testing.T) {
	m := nodetest.New(t)
	m.Sink = nil
	var holders atomic.Int32
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 10 {
				release, err := acquire(context.Background(), m, time.Minute)
				if err != nil {
					t.Error(err)
					return
				}
				if n := holders.Add(1); n != 1 {
					t.Errorf("%d hold the machine", n)
				}
				holders.Add(-1)
				release()
			}
		})
	}
	all.Wait()
	if nodetest.Has(m, "/run/slipway") {
		t.Error("the lock's folder is left")
	}
}

// TestClaim: while an operator has a machine for himself, nobody else changes it, and after another has taken it over, he does not either.
func TestClaim(t *testing.T) {
	m, ctx := nodetest.New(t), t.Context()
	begun := time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)
	a := node.Operation{Command: node.RestoreCommand, Operator: "ann@ops:/srv/a (1)", Begun: begun, Cluster: "c"}
	b := node.Operation{Command: "apply", Operator: "bob@ci:/srv/b (2)", Begun: begun.Add(time.Hour), Cluster: "c"}
	// changes reports what a change of the machine as part of o comes to.
	changes := func(o node.Operation) error {
		text, err := json.Marshal(o)
		if err != nil {
			return err
		}
		m := m
		m.Operation = string(text)
		release, err := acquire(ctx, m, 0)
		if err == nil {
			release()
		}
		return err
	}
	refused := func(o node.Operation, parts ...string) {
		t.Helper()
		err := changes(o)
		for _, part := range parts {
			if err == nil || !strings.Contains(err.Error(), part) {
				t.Errorf("%s: %v, want %q", o.Operator, err, part)
			}
		}
	}
	kept := func(o node.Operation) node.Operation { o.Claimed = true; return o }

	if err := changes(b); err != nil {
		t.Errorf("a machine that nobody has: %v", err)
	}
	if out, err := Claim(ctx, m, node.ClaimRequest{Operation: a}); !out.Granted || err != nil {
		t.Fatal(out, err)
	}
	at := kept(a)
	at.Step = "stop-etcd"
	if err := changes(at); err != nil {
		t.Error(err)
	}
	refused(b, "slipway backup restore by ann@ops:/srv/a (1), begun 2026-12-17 12:00:00 UTC, at the step stop-etcd")
	refused(node.Operation{}, "slipway backup restore by ann@ops") // by hand
	if out, err := Claim(ctx, m, node.ClaimRequest{Operation: b}); err != nil || out.Granted || out.Other == nil || out.Other.Operator != a.Operator {
		t.Errorf("claimed beside another: %v, %v", out, err)
	}
	if err := Release(ctx, m, b); err != nil {
		t.Error(err)
	}
	later := a
	later.Begun = b.Begun
	if out, err := Claim(ctx, m, node.ClaimRequest{Operation: later}); !out.Granted || err != nil {
		t.Errorf("gone on with: %v, %v", out, err)
	}
	if o, err := ReadOperation(m); err != nil || !o.Begun.Equal(begun) {
		t.Errorf("%v, %v", o, err)
	}

	if out, err := Claim(ctx, m, node.ClaimRequest{Operation: b, Break: true}); out.Granted || err != nil {
		t.Errorf("a running operation was replaced: %v, %v", out, err)
	}
	if out, err := Claim(ctx, m, node.ClaimRequest{Operation: b, Force: true}); !out.Granted || err != nil {
		t.Fatal(out, err)
	}
	refused(kept(a), "another operator has taken the cluster over")
	if err := Release(ctx, m, b); err != nil {
		t.Fatal(err)
	}
	refused(kept(a), "another operator has taken the cluster over") // who is finished already
	if err := changes(a); err != nil {
		t.Error(err)
	}
}

// TestClaimForeign: the machine of another cluster is left alone.
func TestClaimForeign(t *testing.T) {
	m := nodetest.New(t)
	if err := inventory.Write(m, &inventory.Inventory{Cluster: "one", Node: "cp-1"}); err != nil {
		t.Fatal(err)
	}
	if out, err := Claim(t.Context(), m, node.ClaimRequest{Operation: node.Operation{Cluster: "other"}}); err != nil || out.Granted || out.Other != nil || nodetest.Has(m, node.OperationFile) {
		t.Errorf("%+v, %v", out, err)
	}
}
