package apply

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// connect goes on without machines that are silent, where the options allow it. guardSkipped has the last word.
func (r *Apply) connect(ctx context.Context) error {
	if r.options.SkipSilent && !r.options.TakeOver && r.change == nil {
		r.fleet.SkipSilentWorkers()
	}
	err := r.fleet.Connect(ctx)
	if err == nil {
		return nil
	}
	away := slices.DeleteFunc(slices.Clone(r.fleet.Machines), func(m *fleet.Machine) bool { return m.Unreached == nil })
	if err = admin.ExplainUnreached(ctx, r.fleet, err); exit.Code(err) == exit.Quorum || !r.fleet.SkipsWorkers() || !r.canSpare(away) {
		return err
	}
	for _, m := range away {
		m.Skip(m.Unreached)
	}
	r.fleet.Drop((*fleet.Machine).Skipped)
	return nil
}

// canSpare is false if most machines of a role are away: that is the network's fault, or the file's. A new cluster can spare only workers.
func (r *Apply) canSpare(away []*fleet.Machine) bool {
	served, err := r.fleet.Dir.Get(journal.ServedFile, new(time.Time))
	count := map[config.Role]int{}
	for _, m := range away {
		if count[m.Node.Role]++; !fleet.Silent(m.Unreached) || m.Node.Role != config.Worker && !served {
			return false
		}
	}
	for role, n := range count {
		if 2*n > len(r.fleet.WithRole(role)) {
			return false
		}
	}
	return err == nil
}

// guardSkipped refuses a plan that is not safe without the machines that are skipped.
func (r *Apply) guardSkipped(p *plan.Plan) error {
	if r.change != nil || r.network != nil || r.takingOver || replaces(p, "kube-proxy") || replaces(p, "flannel") {
		r.fleet.RequireAllWorkers()
	}
	p.Skipped = fleet.SkipLost(r.fleet)
	for _, n := range r.fleet.Cluster.Nodes {
		if !slices.Contains(p.Skipped, n.Name) {
			continue
		}
		if why := r.neededFor(p, n); why != "" {
			return errors.Join(fleet.WhySkipped(r.fleet), fleet.Unfit(n.Name, "it cannot be skipped: "+why, "bring it back, or take it out of the file; nothing was changed"))
		}
	}
	return nil
}

// replaces reports whether p changes a DaemonSet whose name begins so. Its pods are replaced one by one, and that never gets past a dead node.
func replaces(p *plan.Plan, name string) bool {
	return slices.ContainsFunc(p.Objects, func(o plan.Object) bool {
		return o.Action == node.Update && strings.HasPrefix(o.ID, "DaemonSet kube-system/"+name)
	})
}

// guardRemoval refuses to remove a node while a new one is skipped: that may be meant to take its pods.
func (r *Apply) guardRemoval(ctx context.Context) error {
	if skipped := fleet.SkipLost(r.fleet); len(skipped) > 0 && slices.ContainsFunc(r.removal.Gone, func(m *fleet.Machine) bool { return m.FormerClusterID == "" }) {
		registered, err := fleet.Registered(ctx, r.fleet)
		if err != nil {
			return err
		}
		for _, n := range r.fleet.Cluster.Workers() {
			if slices.Contains(skipped, n.Name) && !registered[n.Name] {
				return fleet.Unfit(n.Name, "it is new and does not answer, so no node is removed", "bring it up, or take it out of the file; then apply again")
			}
		}
	}
	return nil
}

// neededFor is "" if the plan can do without n.
func (r *Apply) neededFor(p *plan.Plan, n config.Node) string {
	member, known := admin.FindMember(r.members.Members, n)
	switch {
	case !r.fleet.SkipsWorkers():
		return "a change of the version or of the network needs every node"
	case r.fleet.Cluster.LoadBalancer.Kind == config.NodeLocal && len(r.members.StillRunning()) > 0:
		return "its own load balancer would not learn that a control plane leaves"
	case n.Role == config.Worker:
		return ""
	case replaces(p, ""):
		return "a DaemonSet on the control planes would change"
	case r.members.Members == nil:
		return "etcd has no quorum without it"
	case r.members.ChangesMembers() || len(r.fleet.Former) > 0 || n.Role == config.ControlPlane && (!known || member.Learner):
		return "control planes would join or leave"
	}
	for _, m := range r.fleet.WithRole(config.ControlPlane, config.LoadBalancer) {
		if install.NeedsRollout(m.Changes) {
			return m.Node.Name + " would restart meanwhile"
		}
	}
	return ""
}

// Incomplete is nil if no machine was skipped.
func (r *Apply) Incomplete() error {
	if why := fleet.WhySkipped(r.fleet); why != nil {
		return errors.Join(why, exit.New(exit.Failed, "skipped: "+fleet.List(fleet.SkipLost(r.fleet)),
			"all other machines were handled. Run it again when these answer, or take them out of the file"))
	}
	return nil
}
