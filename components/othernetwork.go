package components

import (
	"encoding/json"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// NetworkMark is the content of the file [layout.Network], which records that the user provides the pod network.
// Without that file, the cluster has flannel and kube-proxy.
type NetworkMark struct {
	Plugin  string `json:"plugin"`
	NoProxy bool   `json:"noProxy,omitempty"`
}

// networkMark lets control planes tell that the pod network is the user's, if the state directory is lost.
func (in *Input) networkMark(n config.Node) ([]node.Resource, error) {
	network := in.Cluster.Network
	if network.HasFlannel() || n.Role != config.ControlPlane {
		return nil, nil
	}
	text, err := json.Marshal(NetworkMark{Plugin: network.Plugin, NoProxy: !network.HasProxy()})
	return []node.Resource{textFile(layout.Network, 0o644, append(text, '\n'))}, err
}
