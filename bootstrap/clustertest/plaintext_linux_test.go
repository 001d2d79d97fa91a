package clustertest

import (
	"slices"
	"strings"
	"testing"
)

// storeInClear adds Secrets as kubeadm's API servers store them.
func storeInClear(w *World, planes string) {
	putAll(w, map[string]object{
		"secrets/shop/a": {"apiVersion": "v1", "kind": "Secret", inClear: true},
		"secrets/shop/b": {"apiVersion": "v1", "kind": "Secret", inClear: true},
	})
	for name := range strings.FieldsSeq(planes) {
		w.edit(name, func(m *machine) { m.data.hasPlaintext = true })
	}
}

func wantNoPlaintext(t *testing.T, w *World, planes string) {
	t.Helper()
	for name := range strings.FieldsSeq(planes) {
		w.edit(name, func(m *machine) {
			if m.data.hasPlaintext {
				t.Errorf("the database of %s has Secrets in clear, want none", name)
			}
		})
	}
}

// An earlier version has taken the cluster over. Wherever the apply is interrupted, the next one erases all plaintext.
func TestOldSecretsAreEncrypted(t *testing.T) {
	t.Parallel()
	own := declare("cp-1 cp-2 cp-3")
	Sweep(t, Scenario{
		Prepare: func(t *testing.T, w *World) {
			own.create(t, w)
			storeInClear(w, own.nodes)
		},
		Only:   func(s Step) bool { return strings.HasPrefix(s.Name, "etcd ") || strings.Contains(s.Name, "secrets/") },
		Always: []Fault{{Step: "etcd Defragment cp-2 #1", Mode: KillAfter}},
		Run:    func(t *testing.T, w *World, f Fault) *Process { return w.Run(own.apply(t, w), f) },
		Finish: func(t *testing.T, w *World, first *Process) {
			if interrupted(t, first) {
				succeed(t, w, own.apply(t, w))
			}
			wantNoPlaintext(t, w, own.nodes)
			own.check(t, w)
		},
	})
}

func TestTakeoverEncryptsSecrets(t *testing.T) {
	t.Parallel()
	own := declare("cp-1")
	Test(t, func(t *testing.T, w *World) {
		own.create(t, w)
		succeed(t, w, own.handOver(t, w, false))
		storeInClear(w, own.nodes)
		p := succeed(t, w, own.takeOver(t, w))
		if !slices.ContainsFunc(p.Steps, func(s Step) bool { return strings.Contains(s.Name, "encrypt secrets/shop/b") }) {
			t.Errorf("the takeover has done %v, want it to encrypt shop/b", p.Steps)
		}
		wantNoPlaintext(t, w, own.nodes)
	})
}
