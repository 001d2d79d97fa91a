package lock

import (
	"os"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestApplyTimesOut: any operator may take over an apply that is no longer renewed, but never a restore.
func TestApplyTimesOut(t *testing.T) {
	for _, c := range []struct {
		verb  string
		age   time.Duration
		taken bool
	}{{node.ApplyCommand, 0, false}, {node.ApplyCommand, 2 * node.ApplyTimeout, true}, {"restore", 24 * time.Hour, false}, {"etcd recover", 24 * time.Hour, false}} {
		m := nodetest.New(t)
		if _, err := Claim(t.Context(), m, node.ClaimRequest{Operation: node.Operation{Command: c.verb, Operator: "alice"}}); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(m.Path(node.OperationFile), time.Time{}, time.Now().Add(-c.age)); err != nil {
			t.Fatal(err)
		}
		got, err := Claim(t.Context(), m, node.ClaimRequest{Operation: node.Operation{Command: node.ApplyCommand, Operator: "bob"}})
		if err != nil || got.Granted != c.taken {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}
