package components

import (
	"fmt"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

const (
	// KeepalivedFile is the path of keepalived's configuration, which has the virtual IP.
	KeepalivedFile = layout.Balancer + "/keepalived.conf"
	// YieldFile is the path of a file with a Unix time. Until that time keepalived's check fails, so another
	// machine takes the virtual IP.
	YieldFile = layout.Balancer + "/yield"
)

// RunsBalancer reports whether Slipway runs HAProxy on n.
func (in *Input) RunsBalancer(n config.Node) bool {
	if in.Cluster.LoadBalancer.Kind == config.NodeLocal {
		return true
	}
	for _, lb := range in.Cluster.LoadBalancers() {
		if lb.Name == n.Name {
			return true
		}
	}
	return false
}

// BalancerState returns a partial state for n that has only the resources of its load balancer: HAProxy and, for a virtual
// IP, keepalived.
func (in *Input) BalancerState(n config.Node) (node.State, error) {
	in, err := in.forMachine(n)
	if err != nil {
		return node.State{}, err
	}
	resources, err := in.loadBalancer(n)
	if err != nil {
		return node.State{}, fmt.Errorf("%s: %w", n.Name, err)
	}
	return node.State{Version: node.StateVersion, Cluster: in.Certs.ClusterID(), Node: n.Name, Resources: resources, Partial: true}, nil
}

// loadBalancer is HAProxy over all API servers and, for a shared address, keepalived beside it.
func (in *Input) loadBalancer(n config.Node) ([]node.Resource, error) {
	if !in.RunsBalancer(n) {
		return nil, nil
	}
	out, err := in.haproxy(n)
	if err != nil || in.Cluster.LoadBalancer.Kind != config.VIP {
		return out, err
	}
	keepalived, err := in.keepalived(n)
	return append(out, keepalived...), err
}
