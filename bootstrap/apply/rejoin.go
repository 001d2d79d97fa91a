package apply

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// rejoin restarts the kubelets of nodes that the API does not know, although they ran before and nothing on their
// machines has changed: a kubelet registers itself when it starts, and not again after somebody deleted its Node.
func (r *Apply) rejoin(ctx context.Context) error {
	registered, err := fleet.Registered(ctx, r.Fleet)
	if err != nil {
		return err
	}
	return fleet.RestartKubelets(ctx, r.Fleet, unregistered(r.Fleet, registered), "its Node was deleted")
}

// unregistered are the nodes that were in the cluster, are as they should be, and are not registered.
func unregistered(f *fleet.Fleet, registered map[string]bool) []*fleet.Machine {
	var out []*fleet.Machine
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		if m.Facts.Cluster == f.Certs.ClusterID() && len(m.Changes) == 0 && !registered[m.Node.Name] {
			out = append(out, m)
		}
	}
	return out
}
