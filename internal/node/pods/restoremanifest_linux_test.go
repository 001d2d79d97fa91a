package pods

import (
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// TestRestoreEtcdManifest checks that an interrupted takeover gets its etcd back, and that a newer manifest stays.
func TestRestoreEtcdManifest(t *testing.T) {
	const manifest = layout.Manifests + "/etcd.yaml"
	m := nodetest.New(t)
	if err := RestoreEtcdManifest(t.Context(), m); err != nil || nodetest.Has(m, manifest) {
		t.Fatalf("nothing was moved, so there must be no manifest and no error: %v", err)
	}
	for _, step := range []struct{ path, content string }{
		{layout.Home + "/stopped/etcd.yaml", "kubeadm's"},
		{manifest, "Slipway's"},
	} {
		nodetest.Write(t, m, step.path, step.content)
		if err := RestoreEtcdManifest(t.Context(), m); err != nil {
			t.Fatal(err)
		}
		if got := nodetest.Read(t, m, manifest); got != step.content {
			t.Errorf("got %q, want %q", got, step.content)
		}
	}
}
