package lock

import (
	"os"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// An operation that is no longer renewed can be taken over, but only by one that succeeds it.
func TestOperationTimesOut(t *testing.T) {
	for _, c := range []struct {
		verb  string
		age   time.Duration
		taken bool
	}{
		{node.RestoreCommand, 0, false},
		{node.RestoreCommand, 2 * node.OperationTimeout, true},
		{"destroy", 24 * time.Hour, false},
	} {
		m := nodetest.New(t)
		if _, err := Claim(t.Context(), m, node.ClaimRequest{Operation: node.Operation{Command: c.verb, Operator: "alice"}}); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(m.Path(node.OperationFile), time.Time{}, time.Now().Add(-c.age)); err != nil {
			t.Fatal(err)
		}
		got, err := Claim(t.Context(), m, node.ClaimRequest{Operation: node.Operation{Command: node.RestoreCommand, Operator: "bob"},
			Succeeds: []string{node.RestoreCommand}})
		if err != nil || got.Granted != c.taken {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}
