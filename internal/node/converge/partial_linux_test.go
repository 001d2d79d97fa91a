package converge_test

import (
	"testing"

	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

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
