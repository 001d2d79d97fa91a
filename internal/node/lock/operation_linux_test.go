package lock

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestClaim: while an operator has a machine for himself, nobody else changes it, and after another has taken it over, he does not either.
func TestClaim(t *testing.T) {
	m, ctx := nodetest.New(t), t.Context()
	begun := time.Date(2026, 12, 17, 12, 0, 0, 0, time.UTC)
	a := node.Operation{Command: "restore", Operator: "ann@ops:/srv/a (1)", Begun: begun, Cluster: "c"}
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
	refused(b, "slipway restore by ann@ops:/srv/a (1), begun 2026-12-17 12:00:00 UTC, at the step stop-etcd")
	refused(node.Operation{}, "slipway restore by ann@ops") // by hand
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

	if out, err := Claim(ctx, m, node.ClaimRequest{Operation: b, Break: true}); !out.Granted || err != nil {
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
