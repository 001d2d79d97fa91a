package clean

import (
	"testing"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge/convergetest"
	"github.com/slipway/slipway/internal/node/nodetest"
	"github.com/slipway/slipway/pki"
)

func TestCleanRemovesTheKubeletsKeysFromASharedDirectory(t *testing.T) {
	nodetest.UnshareNetwork(t)
	m := nodetest.New(t)
	nodetest.Write(t, m, layout.Kubelet+"/theirs", "theirs")
	seed := nodetest.File(pki.KubeletClientCurrent, "key")
	seed.File.Renewal = &node.Renewal{ByKubelet: true}
	s := nodetest.State(nodetest.Dir(layout.KubeletPKI), seed)
	convergetest.Converge(t, m, s)
	nodetest.Write(t, m, layout.KubeletPKI+"/kubelet-client-2030-01-01-00-00-00.pem", "rotated key")

	if err := Clean(t.Context(), m, node.CleanRequest{Owner: s.Owner()}); err != nil {
		t.Fatal(err)
	}
	if nodetest.Has(m, layout.KubeletPKI) || !nodetest.Has(m, layout.Kubelet+"/theirs") {
		t.Errorf("left:\n%s", nodetest.Tree(t, m))
	}
}
