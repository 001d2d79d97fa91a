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
// Otherwise nodes that the file does not declare would go unnoticed. Without an API server it waits for Apply to start one.
func (r *Apply) recall(ctx context.Context) error {
	known, err := r.Dir.Nodes()
	if err != nil || r.Bare() || known != nil && (r.Here != "" || r.history.log.HasState()) {
		return err
	}
	if err := recallApplied(ctx, r.Fleet); err != nil {
		return err
	}
	client, err := r.AnyAPI(ctx)
	if err != nil {
		if r.removal.AppliedUnknown = known == nil; known == nil {
			fleet.Warn(r.Sink, "which nodes were applied is not known, for the state directory is new and no API server answers: "+
				"nodes taken out of the file meanwhile are noticed by the first plan after the cluster is up")
		}
		return nil
	}
	nodes, err := recallNodes(ctx, r.Fleet, client)
	if err != nil {
		return err
	}
	r.removal.AppliedUnknown = false
	if err := rememberRecalled(r.Fleet, known, nodes); err != nil {
		return err
	}
	return r.guardFile()
}

// rememberRecalled adds those of found to the state directory that it does not know yet.
func rememberRecalled(f *fleet.Fleet, known, found []config.Node) error {
	left, err := f.Dir.Left()
	if err != nil {
		return err
	}
	found = slices.DeleteFunc(found, func(n config.Node) bool {
		return slices.ContainsFunc(known, func(k config.Node) bool { return k.Name == n.Name }) ||
			slices.ContainsFunc(left, func(l statedir.Left) bool { return l.Name == n.Name })
	})
	if len(found) == 0 && known != nil {
		return nil
	}
	fleet.Warn(f.Sink, "which nodes were applied was read back from the cluster: "+fleet.NodeNames(found))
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

// recallLate is recall once Apply has started the cluster. Nodes that it finds undeclared were in no plan that
// anybody has seen, and so are left to the next.
func (r *Apply) recallLate(ctx context.Context) error {
	if !r.removal.AppliedUnknown {
		return nil
	}
	if err := r.recall(ctx); err != nil || r.removal.AppliedUnknown {
		return err
	}
	if err := r.removal.FindGone(ctx, &plan.Plan{}); err != nil {
		return err
	}
	err := r.removal.Remember(r.Applied())
	for _, m := range r.removal.Gone {
		r.Sink.Emit(event.Event{Kind: event.Warning, Node: m.Node.Name, Message: "it is in the cluster, but not in the file: the next apply removes it"})
	}
	r.removal.Gone = nil
	return err
}

// recallNodes are the nodes that the API or the machines themselves say are this cluster's. How a machine
// is reached that the file no longer declares is not known there: it is taken to be as for the others.
func recallNodes(ctx context.Context, f *fleet.Fleet, client *kube.Client) ([]config.Node, error) {
	list := client.MadeNodes
	if f.TakingOver { // all are Slipway's from now on, whoever made them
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
