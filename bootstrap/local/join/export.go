package join

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// Export writes the cluster file of the running cluster, for slipway apply. It contains all present nodes, also those that joined by themselves, but no
// secrets and no SSH settings.
func Export(ctx context.Context, f *fleet.Fleet) ([]byte, error) {
	client, err := fleet.ReachAPI(ctx, f)
	if err != nil {
		return nil, err
	}
	if err := declaration.GuardUpgrade(ctx, client); err != nil {
		return nil, err
	}
	live, err := client.ExportNodes(ctx)
	if err != nil {
		return nil, err
	}
	c := *f.Cluster
	c.Nodes = nil
	for _, l := range live {
		n, err := DeclaredNode(f, l)
		if err != nil {
			return nil, err
		}
		c.Nodes = append(c.Nodes, n)
	}
	for _, n := range f.Cluster.Nodes {
		if n.Role == config.LoadBalancer { // which has no Node
			c.Nodes = append(c.Nodes, n)
		}
	}
	return config.Write(&c), nil
}

// DeclaredNode is the node as declared. If it is not declared, it is built from its Node in the API.
func DeclaredNode(f *fleet.Fleet, l kube.ExportedNode) (config.Node, error) {
	i := slices.IndexFunc(f.Cluster.Nodes, func(n config.Node) bool { return n.Name == l.Name })
	if i >= 0 {
		return f.Cluster.Nodes[i], nil
	}
	n := config.Node{Name: l.Name, Role: config.Worker, Labels: l.Labels}
	if l.ControlPlane {
		n.Role, n.Taints = config.ControlPlane, []config.Taint{}
	}
	var err error
	if n.Address, err = netip.ParseAddr(l.Address); err != nil {
		return n, fmt.Errorf("node %s: its kubelet tells no InternalIP: %w", l.Name, err)
	}
	for _, t := range l.Taints {
		n.Taints = append(n.Taints, config.Taint{Key: t.Key, Value: t.Value, Effect: string(t.Effect)})
	}
	return n, nil
}
