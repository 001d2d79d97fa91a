package converge_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/pki"
)

// TestRestoreGoesBackToTheWhole: files, and executables whose blobs are long gone.
func TestRestoreGoesBackToTheWhole(t *testing.T) {
	m := nodetest.New(t)
	if err := converge.Revert(context.Background(), m); err == nil || !strings.Contains(err.Error(), "last.json") {
		t.Fatalf("a machine that never was whole: %v", err)
	}
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/one", "1"), nodetest.StoreBinary(t, m, "/usr/local/bin/tool", "old"), nodetest.File("/etc/gone", "g")))
	part := nodetest.State(nodetest.File("/etc/one", "2"), nodetest.StoreBinary(t, m, "/usr/local/bin/tool", "new"), nodetest.File("/etc/added", "a"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if got := nodetest.Read(t, m, "/usr/local/bin/tool"); got != "new" {
		t.Fatalf("the part's executable is %q", got)
	}
	for range 2 { // the second finds nothing to do
		if err := converge.Revert(context.Background(), m); err != nil {
			t.Fatal(err)
		}
		for path, want := range map[string]string{"/etc/one": "1", "/usr/local/bin/tool": "old", "/etc/gone": "g"} {
			if got := nodetest.Read(t, m, path); got != want {
				t.Errorf("%s is %q, want %q", path, got, want)
			}
		}
		if nodetest.Has(m, "/etc/added") {
			t.Error("what the part added is still there")
		}
	}
}

// TestWholeForgetsWhatLiesAside: there is nothing to go back to any more, and it takes room.
func TestWholeForgetsWhatLiesAside(t *testing.T) {
	m := nodetest.New(t)
	convergetest.Converge(t, m, nodetest.State(nodetest.StoreBinary(t, m, "/usr/local/bin/tool", "old")))
	part := nodetest.State(nodetest.StoreBinary(t, m, "/usr/local/bin/tool", "new"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if !nodetest.Has(m, layout.Home+"/aside") {
		t.Fatal("the old executable does not lie aside")
	}
	part.Partial = false
	convergetest.Converge(t, m, part)
	if nodetest.Has(m, layout.Home+"/aside") {
		t.Error("it still lies aside")
	}
}

// TestPartsAreFinished: a machine that is all that it should be, but was never converged as a whole, says so until it is.
func TestPartsAreFinished(t *testing.T) {
	m := nodetest.New(t)
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/one", "1")))
	part := nodetest.State(nodetest.File("/etc/one", "2"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if changes := convergetest.Diff(t, m, part); len(changes) > 0 {
		t.Errorf("the part itself has nothing left: %v", changes)
	}
	whole := nodetest.State(nodetest.File("/etc/one", "2"))
	if changes := convergetest.Diff(t, m, whole); len(changes) != 1 || !strings.HasPrefix(changes[0], "update "+string(node.UnfinishedID)) {
		t.Errorf("after the part alone: %v", changes)
	}
	convergetest.Converge(t, m, whole)
	if changes := convergetest.Diff(t, m, whole); len(changes) > 0 {
		t.Errorf("after the whole: %v", changes)
	}
	convergetest.Converge(t, m, part)
	if err := converge.Revert(context.Background(), m); err != nil {
		t.Fatal(err)
	}
	if changes := convergetest.Diff(t, m, whole); len(changes) > 0 {
		t.Errorf("after it was put back: %v", changes)
	}
}

// TestAdjustLasts: what a machine was told of others stays when it is put back.
func TestAdjustLasts(t *testing.T) {
	m := nodetest.New(t)
	if err := converge.Amend(context.Background(), m, nodetest.State(nodetest.File("/etc/peers", "a"))); err != nil {
		t.Fatalf("a machine that never was whole: %v", err)
	}
	whole := nodetest.State(nodetest.File("/etc/own", "1"), nodetest.File("/etc/peers", "a"))
	convergetest.Converge(t, m, whole)
	if err := converge.Amend(context.Background(), m, nodetest.State(nodetest.File("/etc/peers", "a b"), nodetest.File("/etc/more", "m"))); err != nil {
		t.Fatal(err)
	}
	adjusted := nodetest.State(nodetest.File("/etc/own", "1"), nodetest.File("/etc/peers", "a b"), nodetest.File("/etc/more", "m"))
	if changes := convergetest.Diff(t, m, adjusted); len(changes) > 0 {
		t.Errorf("adjusted: %v", changes)
	}
	part := nodetest.State(nodetest.File("/etc/own", "2"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if err := converge.Revert(context.Background(), m); err != nil {
		t.Fatal(err)
	}
	if changes := convergetest.Diff(t, m, adjusted); len(changes) > 0 {
		t.Errorf("put back: %v", changes)
	}
}

// With older keys, the machine could not read its access list, and would take the grants of its last state back.
func TestRevertKeepsTheKeyring(t *testing.T) {
	m := nodetest.New(t)
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/one", "1")))
	for _, keyring := range []string{"first", "second"} {
		part := nodetest.State(nodetest.File(pki.KeyringPath, keyring), nodetest.File(pki.BackupKeyPath, keyring))
		part.Partial = true
		convergetest.Converge(t, m, part)
		if err := converge.Revert(context.Background(), m); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{pki.KeyringPath, pki.BackupKeyPath} {
			if got := nodetest.Read(t, m, path); got != keyring {
				t.Errorf("%s is %q, want %q", path, got, keyring)
			}
		}
	}
}

// TestAPartLeavesTheRest: what is not in it is neither taken away nor forgotten.
func TestAPartLeavesTheRest(t *testing.T) {
	m := nodetest.New(t)
	whole := nodetest.State(nodetest.File("/etc/one", "1"), nodetest.File("/etc/two", "2"))
	convergetest.Converge(t, m, whole)
	part := nodetest.State(nodetest.File("/etc/two", "new"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if got := nodetest.Read(t, m, "/etc/two"); got != "new" {
		t.Errorf("the part says new, the machine %q", got)
	}
	if got := nodetest.Read(t, m, "/etc/one"); got != "1" {
		t.Errorf("the rest is %q", got)
	}
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/two", "new")))
	if nodetest.Has(m, "/etc/one") {
		t.Error("the rest was forgotten: it stays although it is no longer wanted")
	}
}

func TestPartDeletesUnwanted(t *testing.T) {
	m := nodetest.New(t)
	nodetest.Write(t, m, "/etc/replaced", "before")
	convergetest.Converge(t, m, nodetest.State(
		nodetest.File("/etc/kept", "1"), nodetest.File("/etc/added", "2"), nodetest.File("/etc/replaced", "3")))
	part := nodetest.State()
	part.Partial, part.Unwanted = true, []node.ResourceID{node.KindFile.ID("/etc/added"), node.KindFile.ID("/etc/replaced")}
	convergetest.Converge(t, m, part)
	if got := nodetest.Read(t, m, "/etc/kept") + nodetest.Read(t, m, "/etc/replaced"); got != "1before" {
		t.Errorf("the files have %q", got)
	}
	if nodetest.Has(m, "/etc/added") {
		t.Error("the unwanted file is still there")
	}
}

// A kubelet without an API server keeps a pod that it could not start, and then never starts the former one.
func TestRevertRestartsKubeletForUnstartedPod(t *testing.T) {
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"
	const systemd = `
case $1 in
show) printf 'LoadState=loaded\nActiveState=active\nUnitFileState=enabled\n' ;;
restart) cat "$MANIFEST" >>"$RESTARTS" ;;
esac`
	for name, interrupted := range map[string]bool{"at once": false, "after an interruption": true} {
		t.Run(name, func(t *testing.T) {
			m := nodetest.New(t)
			nodetest.FakeProgram(t, "systemctl", systemd)
			t.Setenv("MANIFEST", m.Path(manifest))
			t.Setenv("RESTARTS", m.Path("/restarts"))
			nodetest.Write(t, m, "/restarts", "")
			kubelet := node.Resource{Unit: &node.Unit{Name: layout.KubeletService}}
			former := nodetest.State(nodetest.File(manifest, "metadata: {uid: former}"), kubelet)
			failed := nodetest.State(nodetest.File(manifest, "metadata: {uid: failed}"), kubelet)
			failed.Partial = true
			convergetest.Converge(t, m, former)
			convergetest.Converge(t, m, failed)

			if interrupted {
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				m.Sink = event.SinkFunc(func(event.Event) { cancel() }) // the first change is that of the manifest
				if err := converge.Revert(ctx, m); !errors.Is(err, context.Canceled) {
					t.Fatalf("the interrupted revert returned %v", err)
				}
				convergetest.Converge(t, m, former)
			} else if err := converge.Revert(t.Context(), m); err != nil {
				t.Fatal(err)
			}
			if got := nodetest.Read(t, m, "/restarts"); got != "metadata: {uid: former}" {
				t.Errorf("the kubelet restarted with the manifests %q, want once with the former one", got)
			}
		})
	}
}
