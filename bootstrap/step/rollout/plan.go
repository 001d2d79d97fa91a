package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/podnetwork"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Adding adds stages to p's course, with how long they should take.
func Adding(f *fleet.Fleet, p *plan.Plan) (add func(name, does string, nodes ...string), err error) {
	kept, err := f.Dir.Timings()
	if err != nil {
		return nil, err
	}
	return func(name, does string, nodes ...string) {
		p.Course = append(p.Course, plan.Stage{Name: name, Nodes: nodes, Does: does, Estimate: fleet.Estimate(kept, name, nodes).Seconds()})
	}, nil
}

// AddStages tells in p what Run does with a cluster that has served, in its order, and how long each stage should take.
func (r *Rollout) AddStages(p *plan.Plan) error {
	add, err := Adding(r.Fleet, p)
	if err != nil {
		return err
	}
	changed := fleet.Changed(r.Machines)
	var images, free []string
	var rest, workers []*fleet.Machine
	for _, m := range changed {
		switch {
		case m.Node.Role != config.Worker:
			rest = append(rest, m)
		case install.Disruptive(m.Changes):
			workers = append(workers, m)
		default:
			free = append(free, m.Node.Name)
		}
		if slices.ContainsFunc(m.Changes, install.IsImage) && (r.Down == nil || m.Node.Role == config.Worker) {
			images = append(images, m.Node.Name)
		}
	}
	does := "changed, Ready again"
	if r.Change != nil {
		p.From, does = r.Cluster.Kubernetes, "drained, changed, Ready again, uncordoned"
		if r.Change.From != p.From {
			p.From = r.Change.From
		} else {
			p.From = r.Change.To
		}
	}
	if r.Change != nil && r.Change.Snapshot == "" || r.ChangesMembers() {
		add("snapshot", "taken first: etcd's data, to the state directory")
	}
	members := func(kind membership.StepKind) {
		for _, s := range r.Steps(r.ControlPlanes()) {
			if s.Kind == kind {
				add(kind.Stage(), s.String(), s.Name)
			}
		}
	}
	members(membership.StepRemove)
	addOthers := func() {
		if len(r.idle) > 0 {
			add("machines", "changed and started at once, since they do not serve", fleet.Names(r.idle)...)
		}
		for _, m := range holderLast(r.Fleet, rest) {
			if !r.Joins(m) && !slices.Contains(r.idle, m) {
				add(rollStage(m), Disturbs(m.Changes), m.Node.Name)
			}
		}
	}
	if r.Down != nil {
		addOthers()
		add("control-plane", "waited for, since no API server answers; then the cluster's objects are compared")
	}
	if len(images) > 0 {
		add("images", "sent and unpacked ahead of time, which disturbs nothing", images...)
	}
	addWorkers := func() {
		if len(free) > 0 {
			add("machines", "changed, which disturbs nothing", free...)
		}
		for batch := range batches(r.Fleet, workers) {
			add("workers", does, fleet.Names(batch)...)
		}
	}
	if r.Back() {
		addWorkers()
	}
	if r.Down == nil {
		addOthers()
	}
	members(membership.StepJoin)
	if r.Network != nil {
		add(podnetwork.Stage, "changed on one node at a time, each checked with traffic")
	}
	if len(p.Objects) > 0 && r.Change != nil {
		add("addons", fmt.Sprintf("%d of the cluster's objects", len(p.Objects)))
	}
	if !r.Back() {
		addWorkers()
	}
	members(membership.StepLeave)
	if gone := r.StillRunning(); len(gone) > 0 {
		in := r.Input()
		for _, m := range r.Machines {
			if in.HoldsBalancer(m.Node) {
				add(rollStage(m), "its load balancer forgets "+fleet.NodeNames(gone)+" and restarts", m.Node.Name)
			}
		}
	}
	plan.SumUpPrograms(p)
	return nil
}

// Disturbs is what of changes is felt: static pods and units that restart.
func Disturbs(changes []node.Change) string {
	var what []string
	for _, c := range changes {
		switch {
		case c.ID.StaticPod() != "":
			what = append(what, c.ID.StaticPod())
		case c.ID.Kind() == node.KindUnit && !install.IsTimer(c) && (c.Action == node.Restart || c.Action == node.Start):
			what = append(what, strings.TrimSuffix(c.ID.Name(), ".service"))
		}
	}
	if len(what) == 0 && node.IsUnfinished(changes) {
		return "changed already by a run that was cut off, looked at again"
	}
	if len(what) == 0 {
		return "nothing restarts"
	}
	return "restarts " + strings.Join(what, ", ")
}
