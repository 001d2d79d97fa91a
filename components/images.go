package components

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// earlyImages are those that the kubelet needs at once; itself it is in that of kube.
func (in *Input) earlyImages(n config.Node) ([]node.Resource, error) {
	names := []string{"pause", "kube"}
	if in.RunsBalancer(n) {
		names = append(names, "loadbalancer")
	}
	switch n.Role {
	case config.ControlPlane:
		names = append(names, "etcd")
	case config.Worker:
		names = append(append(names, in.clusterImages()...), in.Payload.Added...)
	}
	return in.images(names)
}

// lateImages are those that a control plane needs only once there is an API. A worker has them before its
// kubelet starts: it may join a cluster that sends it pods in the same moment.
func (in *Input) lateImages(n config.Node) ([]node.Resource, error) {
	if n.Role != config.ControlPlane {
		return nil, nil
	}
	return in.images(append(in.clusterImages(), in.Payload.Added...))
}

// clusterImages are what the cluster's own DaemonSets and Deployments run, on any node.
func (in *Input) clusterImages() []string {
	names := []string{"coredns", "local-path-provisioner", "metrics-server"}
	if in.Cluster.Network.HasOwnPlugin() {
		names = append(names, "slipway-network")
	}
	if in.Cluster.Network.HasProxy() {
		names = append(names, "kube-proxy")
	}
	if len(in.pools()) > 0 { // only then: what a copy finds in its restored data must not announce the original's addresses before it is deleted
		names = append(names, metallb)
	}
	return names
}

func (in *Input) images(names []string) ([]node.Resource, error) {
	var out []node.Resource
	for _, name := range slices.Sorted(slices.Values(names)) {
		image, ok := in.Payload.Images[name]
		if !ok {
			return nil, fmt.Errorf("the bundle holds no image %q: rebuild it with this version of slipway", name)
		}
		out = append(out, node.Resource{Image: &image})
	}
	return out, nil
}
