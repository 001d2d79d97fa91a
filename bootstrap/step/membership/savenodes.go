package membership

import (
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// SaveApplied saves in the state directory what was applied: the nodes, the settings in was, and the entries of etcd's
// members.
func (r *Removal) SaveApplied(was journal.Applied) error {
	if err := r.rememberNodes(); err != nil {
		return err
	}
	if err := r.fleet.Dir.Put(journal.AppliedFile, was); err != nil {
		return err
	}
	if r.members.rebuild == nil { // etcd has a quorum again, or was restored
		if err := journal.SaveRebuild(r.fleet.Dir, journal.Rebuild{}); err != nil {
			return err
		}
	}
	return SaveEntries(r.fleet.Dir, r.members.Entries)
}

// rememberNodes records the declared nodes, and the removed ones until their machines are cleaned or forgotten.
func (r *Removal) rememberNodes() error {
	nodes, left := append([]config.Node(nil), r.fleet.Cluster.Nodes...), []statedir.RemovedNode(nil)
	known, err := r.fleet.Dir.Nodes()
	if err != nil {
		return err
	}
	skipped := fleet.SkipDisconnected(r.fleet)
	nodes = slices.DeleteFunc(nodes, func(n config.Node) bool {
		// A new node that was never reached may have a mistyped address. A new control plane that waits for etcd must
		// not count as a voter in the next run.
		waits := r.KeepAddresses && r.members.Deferred != nil && r.members.joining[n.Name] != ""
		isNew := !slices.ContainsFunc(known, func(k config.Node) bool { return k.Name == n.Name })
		return isNew && (waits || slices.Contains(skipped, n.Name))
	})
	for _, k := range known {
		moves := func(n config.Node) bool { return r.KeepAddresses && n.Name == k.Name && n.Address != k.Address }
		if i := slices.IndexFunc(nodes, moves); i >= 0 {
			nodes[i] = k
		}
	}
	for _, m := range r.Gone {
		if m.FormerClusterID != "" {
			left = append(left, statedir.RemovedNode{Node: m.Node, Cluster: m.FormerClusterID})
		} else {
			nodes = append(nodes, m.Node)
		}
	}
	return r.fleet.Dir.PutNodes(nodes, left...)
}
