package apply

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// planDeletedNodes adds to p each Node that somebody has deleted, and that [rejoinStep] brings back.
func planDeletedNodes(f *fleet.Fleet, registered map[string]bool, p *plan.Plan) {
	if registered == nil {
		return
	}
	for _, m := range unregistered(f, registered) {
		p.Objects = append(p.Objects, plan.Object{ID: "Node " + m.Node.Name, Action: node.Create,
			Reason: "it is missing: its kubelet registers again, and its pods are replaced"})
	}
}

// rejoinStep returns the step that restarts the kubelets whose Nodes somebody has deleted: a kubelet registers only
// when it starts. If registered is nil, the step names all machines for which that could be so.
func rejoinStep(f *fleet.Fleet, registered map[string]bool) []plan.Step {
	machines := unregistered(f, registered)
	return step.If(len(machines) > 0,
		step.New("rejoin", "the kubelet restarts if its Node is missing", func(ctx context.Context) error {
			client, err := f.AnyAPI(ctx)
			if err != nil {
				return err
			}
			now, err := client.NodeNames(ctx)
			if err != nil {
				return err
			}
			missing := slices.DeleteFunc(machines, func(m *fleet.Machine) bool { return now[m.Node.Name] })
			for _, m := range missing {
				if err := client.DeleteOrphanedPods(ctx, m.Node.Name); err != nil {
					return err
				}
			}
			return fleet.RestartKubelets(ctx, f, missing, "its Node was deleted")
		}, fleet.Names(machines)...))
}

// unregistered returns the nodes of this cluster whose kubelets run, but that have no Node in the API. If
// registered is nil, the step comes after the machines' changes, so a kubelet that those restart does not need it.
func unregistered(f *fleet.Fleet, registered map[string]bool) []*fleet.Machine {
	var out []*fleet.Machine
	for _, m := range f.WithRole(config.ControlPlane, config.Worker) {
		runs := m.Facts.Cluster == f.Certs.ClusterID() && !install.StartsUnit(m.Changes, node.KubeletUnitID)
		restarts := slices.ContainsFunc(m.Changes, func(c node.Change) bool { return c.ID == node.KubeletUnitID })
		if runs && !registered[m.Node.Name] && (registered != nil || !restarts) {
			out = append(out, m)
		}
	}
	return out
}
