package pods

import (
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestNudge: the manifest changes for a moment, and is what it was before.
func TestNudge(t *testing.T) {
	m := nodetest.New(t)
	const text = "apiVersion: v1\nkind: Pod\nmetadata:\n  name: etcd\n  uid: 0123\nspec:\n  priority: 2000001000\n  containers:\n  - name: etcd\n"
	path := layout.Manifests + "/etcd.yaml"
	nodetest.Write(t, m, path, text)
	done := make(chan error)
	go func() { done <- nudge(t.Context(), m, []string{"etcd", "gone"}) }()
	seen := map[string]bool{}
	for ended := false; !ended; {
		select {
		case err := <-done:
			if err != nil {
				t.Fatal(err)
			}
			ended = true
		case <-time.After(5 * time.Millisecond):
			seen[nodetest.Read(t, m, path)] = true
		}
	}
	delete(seen, text) // which is seen before and after, or only at the end
	if len(seen) != 1 || nodetest.Read(t, m, path) != text || nodetest.Has(m, layout.Manifests+"/gone.yaml") {
		t.Errorf("%v", seen)
	}
}
