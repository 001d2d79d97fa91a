package resource_test

import (
	"os"
	"testing"

	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestSharedBinary: Slipway updates its own, and never replaces another's.
func TestSharedBinary(t *testing.T) {
	const path = "/opt/cni/bin/portmap"
	m := nodetest.New(t)
	holds := func(want string) {
		t.Helper()
		if got, err := os.ReadFile(m.Path(path)); string(got) != want {
			t.Fatalf("%q, want %q (%v)", got, want, err)
		}
	}
	offer := func(content string) {
		t.Helper()
		b := nodetest.StoreBinary(t, m, path, content)
		b.Binary.Shared = true
		convergetest.Converge(t, m, nodetest.State(b))
	}
	offer("first")
	offer("second")
	holds("second")
	nodetest.Write(t, m, path, "written over ours")
	offer("third")
	holds("written over ours")

	m = nodetest.New(t)
	nodetest.Write(t, m, path, "there before")
	offer("there before")
	offer("newer")
	convergetest.Converge(t, m, nodetest.State())
	holds("there before")
}
