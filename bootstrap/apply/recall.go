package apply

import (
	"context"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// recall reads the nodes and settings from a cluster that has no record, such as one that an earlier release made.
// Otherwise nodes that the file does not declare would go unnoticed. unknown reports that nothing tells which nodes
// were applied, because no API server answers.
func (a *Apply) recall(ctx context.Context) (unknown bool, err error) {
	f := a.fleet
	known, err := f.Dir.Nodes()
	if err != nil || f.IsNewCluster() || known != nil && a.mode.trustsSavedNodes(a.history.log) {
		return false, err
	}
	if err := recallApplied(ctx, f); err != nil {
		return false, err
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		if known == nil {
			fleet.Warn(f.Sink, "which nodes were applied is not known, "+
				"for the state directory is new and no API server answers: "+
				"nodes taken out of the file meanwhile are noticed by the first plan after the cluster is up")
		}
		return known == nil, nil
	}
	nodes, err := recallNodes(ctx, f, client, a.takingOver)
	if err != nil {
		return false, err
	}
	if err := saveRecalled(f, known, nodes); err != nil {
		return false, err
	}
	return false, a.guardFile()
}

// saveRecalled adds the nodes in found to the state directory, unless it has them already.
func saveRecalled(f *fleet.Fleet, known, found []config.Node) error {
	left, err := f.Dir.RemovedNodes()
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(n config.Node) bool {
		return slices.ContainsFunc(known, func(k config.Node) bool { return k.Name == n.Name }) ||
			slices.ContainsFunc(left, func(l statedir.RemovedNode) bool { return l.Name == n.Name })
	})
	if len(found) == 0 && known != nil {
		return nil
	}
	fleet.Warn(f.Sink, "which nodes were applied was read back from the cluster: "+fleet.JoinNodeNames(found))
	var names []string
	if _, err := f.Dir.Get(journal.RecalledFile, &names); err != nil {
		return err
	}
	for _, n := range found {
		names = append(names, n.Name)
	}
	if err := f.Dir.Put(journal.RecalledFile, names); err != nil {
		return err
	}
	return f.Dir.PutNodes(slices.Concat(known, found), left...)
}

// recallLate calls recall after this run has started the cluster. It only warns of undeclared nodes: no plan has shown
// their removal, so the next apply removes them.
func (a *Apply) recallLate(ctx context.Context) error {
	if unknown, err := a.recall(ctx); err != nil || unknown {
		return err
	}
	a.removal.AppliedUnknown = false
	if err := a.removal.FindGone(ctx, &plan.Plan{}); err != nil {
		return err
	}
	err := a.removal.SaveApplied(a.rollout().Applied())
	for _, m := range a.removal.Gone {
		a.fleet.Sink.Emit(event.Event{Kind: event.Warning, Node: m.Node.Name,
			Message: "it is in the cluster, but not in the file: the next apply removes it"})
	}
	a.removal.Gone = nil
	return err
}

// recallNodes returns the nodes that belong to this cluster according to the API or to the machines. An undeclared node
// gets the cluster's default SSH settings.
func recallNodes(ctx context.Context, f *fleet.Fleet, client *kube.Client, takingOver bool) ([]config.Node, error) {
	list := client.ManagedNodes
	if takingOver { // Slipway manages all nodes from now on
		list = client.AllNodes
	}
	live, err := list(ctx)
	if err != nil {
		return nil, err
	}
	declared := map[string]config.Node{}
	for _, n := range f.Cluster.Nodes {
		declared[n.Name] = n
	}
	var out []config.Node
	seen := map[string]bool{}
	for _, l := range live {
		n, ok := declared[l.Name]
		if !ok {
			n = config.Node{Name: l.Name, SSH: f.Cluster.SSH}
		}
		if address, err := netip.ParseAddr(l.Address); err == nil {
			n.Address = address
		}
		n.Role = config.Worker
		if slices.Contains(l.Roles, string(config.ControlPlane)) {
			n.Role = config.ControlPlane
		}
		seen[n.Name] = true
		out = append(out, n)
	}
	for _, m := range f.Machines { // balancers have no Node, and a kubelet may not have registered yet
		if m.Facts.Cluster == f.Certs.ClusterID() && m.Facts.Node == m.Node.Name && !seen[m.Node.Name] {
			out = append(out, m.Node)
		}
	}
	return out, nil
}
