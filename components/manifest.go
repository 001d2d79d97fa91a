package components

import (
	"path"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
)

// Manifest is the State of one static pod alone, as its manifest says.
func Manifest(cluster, name, pod string, text []byte) node.State {
	return node.State{
		Version: node.StateVersion, Cluster: cluster, Node: name, Part: true,
		Resources: []node.Resource{textFile(path.Join(layout.Manifests, pod+".yaml"), 0o600, text)},
	}
}
