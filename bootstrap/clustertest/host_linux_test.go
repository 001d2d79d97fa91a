package clustertest

import (
	"testing"

	"github.com/slipway/slipway/internal/node"
)

// Slipway does not parse the operator's static pods, and does not wait for them as for its own.
func TestStaticPodOfHostBlock(t *testing.T) {
	t.Parallel()
	plain := declare("cp-1")
	withPod := plain
	withPod.extra = `host { files = { "/etc/kubernetes/manifests/kube-vip.yaml" = "not a pod\n" } }`
	Test(t, func(t *testing.T, w *World) {
		plain.create(t, w)
		succeed(t, w, withPod.apply(t, w))
		w.edit("cp-1", func(m *machine) {
			if m.file(node.StaticPodID("kube-vip").Name()) == nil {
				t.Error("the manifest is missing")
			}
		})
		succeed(t, w, plain.apply(t, w))
	})
}
