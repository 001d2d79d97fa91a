package converge_test

import (
	"context"
	"testing"

	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestSettleLeavesTheRest: a machine that spared nothing is not touched, and one that was never whole is no error.
func TestSettleLeavesTheRest(t *testing.T) {
	m := nodetest.New(t)
	if err := converge.DeleteSparedImages(context.Background(), m); err != nil {
		t.Fatal(err)
	}
	convergetest.Converge(t, m, nodetest.State(nodetest.File("/etc/one", "1"), nodetest.File("/etc/two", "2")))
	part := nodetest.State(nodetest.File("/etc/one", "3"))
	part.Partial = true
	convergetest.Converge(t, m, part)
	if err := converge.DeleteSparedImages(context.Background(), m); err != nil {
		t.Fatal(err)
	}
	if nodetest.Read(t, m, "/etc/one") != "3" || !nodetest.Has(m, "/etc/two") {
		t.Error("settling changed files")
	}
	if err := converge.Revert(context.Background(), m); err != nil || nodetest.Read(t, m, "/etc/one") != "1" {
		t.Errorf("what it was as a whole is forgotten: %v", err)
	}
}
