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

// hasNoKubelet reports whether no kubelet of this cluster has run on m since its system was installed.
func hasNoKubelet(m *fleet.Machine) bool {
	return !m.FromKubeadm && len(m.Facts.Certificates) == 0 && install.StartsUnit(m.Changes, node.KubeletUnitID)
}

// reinstalled returns the machines that have a Node, but no kubelet. If registered is nil, all without a kubelet count.
// A control plane counts only if it joins etcd. The others have their data, or have never been installed.
func (a *Apply) reinstalled(registered map[string]bool) []*fleet.Machine {
	return slices.DeleteFunc(slices.Clone(a.fleet.Machines), func(m *fleet.Machine) bool {
		return m.Node.Role != config.Worker && !a.members.Joins(m) || !hasNoKubelet(m) ||
			registered != nil && !registered[m.Node.Name]
	})
}

// reinstalledStep returns the step that discards the Ready condition which the former systems of machines have left.
// It must precede their kubelets. The Nodes stay, with their labels, taints and pod ranges.
func reinstalledStep(f *fleet.Fleet, machines []*fleet.Machine) []plan.Step {
	return step.If(len(machines) > 0, step.New("reinstalled", "its Node is not Ready until the new kubelet says so",
		func(ctx context.Context) error {
			client, err := f.AnyAPI(ctx)
			if err != nil {
				return err
			}
			return fleet.ForEach(machines, func(m *fleet.Machine) error {
				return client.ResetNodeReady(ctx, m.Node.Name)
			})
		}, fleet.Names(machines)...))
}

// compareReinstalled adds to p a warning for each reinstalled machine, with the claims whose volumes were on it.
func (a *Apply) compareReinstalled(ctx context.Context, p *plan.Plan) error {
	if len(a.reinstalled(nil)) == 0 {
		return nil
	}
	client, err := a.fleet.AnyAPI(ctx)
	if err != nil {
		return err
	}
	registered, err := client.NodeNames(ctx)
	if err != nil {
		return err
	}
	// A machine that still has its inventory has lost only its certificates, and not its volumes.
	hasInventory := func(m *fleet.Machine) bool { return m.Facts.Cluster != "" }
	names := fleet.Names(slices.DeleteFunc(a.reinstalled(registered), hasInventory))
	if len(names) == 0 {
		return nil
	}
	claims, err := client.StrandedClaims(ctx, names)
	for _, name := range names {
		p.Warnings = append(p.Warnings, name+": the machine was reinstalled, and joins again")
		stranded := plan.StrandClaims.Lists(name+": these claims have lost their data, "+
			"unless their disk was kept. Delete such a claim and its pods to get an empty volume", claims[name])
		p.Warnings = append(p.Warnings, plan.Texts(stranded)...)
	}
	return err
}
