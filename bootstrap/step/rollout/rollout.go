// Package rollout provides the steps that change a serving cluster node by node. A node that fails its health gate is
// reverted. The next node waits for the user's workloads: see package workload.
package rollout

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/bootstrap/view"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Rollout changes the machines of a cluster that serves, without an outage.
type Rollout struct {
	Via     *reach.Reach
	Change  *statedir.VersionChange // nil if the Kubernetes version stays
	Etcd    *EtcdChange             // nil if etcd's minor version stays
	Joining []string                // control planes that join etcd after the others were changed
	Leaving []string                // nodes that are no longer declared
	Nodes   view.Nodes
	// DrainedLater are workers out of reach, which then drain themselves one by one.
	DrainedLater []string
	// Rehearsal is the result of [Rollout.Rehearse].
	Rehearsal *plan.Rehearsal

	ChangesKeys bool // it is a phase of a rotation, or an extension of the CAs
	TakesOver   bool // package takeover changes the machines; they keep their settings
}

// IsRollback reports whether the rollout undoes a change of version.
func (r *Rollout) IsRollback() bool { return r.Change != nil && r.Change.Back }

// changesVersionOf reports whether m takes part in a change of the cluster's version. A held worker does not.
func (r *Rollout) changesVersionOf(m *reach.Machine) bool {
	return r.Change != nil && r.Via.HeldAt(m.Node) == ""
}

// members returns the control planes apart from those that join.
func (r *Rollout) members() []*reach.Machine {
	return slices.DeleteFunc(r.Via.ControlPlanes(), r.joins)
}

func (r *Rollout) joins(m *reach.Machine) bool { return slices.Contains(r.Joining, m.Node.Name) }

// ObserveNodes reads the Nodes of via.Machines. It needs an API server.
func ObserveNodes(ctx context.Context, via *reach.Reach) (nodes view.Nodes, err error) {
	unfinished := wait.Start(func() (err error) {
		nodes.Unfinished, err = workload.Unfinished(ctx, via)
		return err
	})
	list, err := via.API().Nodes(ctx)
	gateErr := unfinished()
	if err != nil {
		return nodes, err
	}
	declared := map[string]config.Node{}
	for _, m := range via.Machines {
		declared[m.Node.Name] = m.Node
	}
	nodes.Registered, nodes.OtherVersion, nodes.All = map[string]bool{}, map[string]string{}, list
	for _, n := range list {
		nodes.Registered[n.Name] = true
		own, isDeclared := declared[n.Name]
		if !isDeclared {
			continue
		}
		if kube.NotReadyReason(&n) == "" {
			nodes.Ready = append(nodes.Ready, n.Name)
		}
		if v := kubeversion.FromGitVersion(n.Status.NodeInfo.KubeletVersion); v != "" && v != via.VersionOf(own) {
			nodes.OtherVersion[n.Name] = v
		}
		if kube.IsCordonedBySlipway(&n) {
			nodes.Cordoned = append(nodes.Cordoned, n.Name)
		}
	}
	return nodes, gateErr
}

// ControlPlaneSteps returns the steps that change the control planes and load balancers among machines, apart from
// those that join. The idle ones, as [Rollout.FindIdle] returns them, are changed first and at once. Each of the others
// has a step of its own, which describe explains.
func (r *Rollout) ControlPlaneSteps(machines, idle []*reach.Machine, describe func(*reach.Machine) string) []plan.Step {
	steps := step.If(len(idle) > 0, step.New("machines", "changed and started at once, since they do not serve",
		func(ctx context.Context) error { return r.startIdle(ctx, idle) }, reach.Names(idle)...))
	_, others := splitWorkers(machines)
	first := slices.Clone(r.Nodes.Unfinished)
	for _, m := range others {
		if slices.ContainsFunc(m.Changes, createsPod) { // an interrupted run may have stopped it
			first = append(first, m.Node.Name)
		}
	}
	for _, m := range slices.Concat(reach.Partition(HolderLast(r.Via, others), first)) {
		if !r.joins(m) && !slices.Contains(idle, m) {
			steps = append(steps, r.rollStep(m, describe(m)))
		}
	}
	return steps
}

func createsPod(c node.Change) bool { return c.Action == node.Create && c.ID.StaticPod() != "" }

// rollStep returns the step that changes one control plane or load balancer that serves.
func (r *Rollout) rollStep(m *reach.Machine, does string) plan.Step {
	name := controlPlanesStep
	if m.Node.Role == config.LoadBalancer {
		name = "balancers"
	}
	if r.drains(m) {
		does = "drained; " + does
	}
	s := step.OnMachines(r.Via, name, does, []*reach.Machine{m}, r.Roll)[0]
	s.Routine = !node.NeedsRollout(m.Changes)
	change := s.Run
	s.Run = func(ctx context.Context) error { return r.Gated(ctx, m, change) }
	return s
}

// WorkerSteps returns the steps that change the workers among machines. Those for which disrupted returns false are
// changed first and at once. The others follow in batches, and each must pass its health gate and that of
// the workloads.
func (r *Rollout) WorkerSteps(machines []*reach.Machine, disrupted func(*reach.Machine) bool) []plan.Step {
	workers, _ := splitWorkers(machines)
	busy := slices.DeleteFunc(slices.Clone(workers), func(m *reach.Machine) bool { return !disrupted(m) })
	quiet := slices.DeleteFunc(workers, disrupted)
	steps := step.OnMachines(r.Via, "machines", "changed at once, which disturbs nothing", quiet,
		func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
			return m.Converge(ctx, m.State, sink)
		})
	if len(steps) > 0 {
		steps[0].Routine = !slices.ContainsFunc(quiet, func(m *reach.Machine) bool { return m.Facts.Cluster == "" })
	}
	for i, batch := range r.batches(busy) {
		does := "changed, Ready again"
		if slices.ContainsFunc(batch, r.changesVersionOf) || slices.ContainsFunc(batch, r.drains) {
			does = "drained, changed, Ready again, uncordoned"
		}
		if !slices.ContainsFunc(batch, func(m *reach.Machine) bool { return !r.CatchesUp(m) || r.Via.HeldAt(m.Node) != "" }) {
			does += "; goes to Kubernetes " + r.Via.Cluster.Kubernetes
		}
		steps = append(steps, step.New(workersStep, does, func(ctx context.Context) error {
			return r.rollBatch(ctx, batch, i == 0)
		}, reach.Names(batch)...)...)
	}
	return steps
}

// splitWorkers separates the workers from the other machines.
func splitWorkers(machines []*reach.Machine) (workers, others []*reach.Machine) {
	for _, m := range machines {
		if m.Node.Role == config.Worker {
			workers = append(workers, m)
		} else {
			others = append(others, m)
		}
	}
	return workers, others
}

// HolderLast puts the machine that has the shared address last: the address then moves once, to one that is done.
func HolderLast(via *reach.Reach, machines []*reach.Machine) []*reach.Machine {
	out := slices.Clone(machines)
	slices.SortStableFunc(out, func(a, b *reach.Machine) int {
		return cmp.Compare(holdsSharedAddress(via, a), holdsSharedAddress(via, b))
	})
	return out
}

// holdsSharedAddress returns 1 if m had the shared address when it was observed, and otherwise 0.
func holdsSharedAddress(via *reach.Reach, m *reach.Machine) int {
	if via.Cluster.LoadBalancer.Kind != config.VIP {
		return 0
	}
	if _, has := m.Facts.Addresses[via.Cluster.Endpoint.Addr().String()]; has {
		return 1
	}
	return 0
}

// Roll changes a serving machine to m.State, as a [disruption.Disruption]. If m fails its health gate, it is reverted, and
// the error is a [*disruption.NodeError].
func (r *Rollout) Roll(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	return r.rollAmong(ctx, m, nil, sink)
}

// rollAmong is [Rollout.Roll] while the named nodes are drained, too.
func (r *Rollout) rollAmong(ctx context.Context, m *reach.Machine, drained []string, sink event.Sink) error {
	timeout := install.GateTimeout(r.Via)
	if m.Node.Role != config.Worker && !node.NeedsRollout(m.Changes) {
		if err := m.Converge(ctx, m.State, sink); err != nil || m.Node.Role == config.LoadBalancer {
			return err
		}
		return install.WaitControlPlane(ctx, m, timeout, sink)
	}
	d := &disruption.Disruption{Via: r.Via, Machine: m, Stops: r.stops(m), Drain: r.DrainOf(m), Batch: drained,
		Joining: r.Joining, Reverts: true}
	if r.isHalfChanged(m) {
		d.Gate = install.NewStrictHealthGate(r.Via, m)
	}
	d.Do = func(ctx context.Context) error {
		if m.Node.Role == config.ControlPlane {
			return r.convergeInPhases(ctx, m, sink)
		}
		if err := m.Converge(ctx, revertibleState(m), sink); err != nil || m.Node.Role == config.Worker {
			return err
		}
		return install.WaitStaticPods(ctx, m, timeout, sink)
	}
	return d.Run(ctx, sink)
}

// revertibleState returns the partial state that m has during its health gate. It deletes only the sysctls that host
// blocks no longer have, so that a kubelet that restarts sees their former values.
func revertibleState(m *reach.Machine) node.State {
	s := install.Partial(m.State)
	for _, c := range m.Changes {
		if c.Host && c.Action == node.Delete && c.ID.Kind() == node.KindSysctl {
			s.Unwanted = append(s.Unwanted, c.ID)
		}
	}
	return s
}

// stops returns the programs that the changes of m interrupt. Moving the shared address breaks connections, so it stays
// in place if only the API server restarts. A kubelet of another version shows by that version that it is at work.
func (r *Rollout) stops(m *reach.Machine) (parts disruption.Parts) {
	for _, c := range m.Changes {
		switch c.ID {
		case node.KindFile.ID(layout.EtcdManifest), node.ContainerdUnitID:
			if m.Node.Role == config.ControlPlane && !r.pausesEtcd() {
				parts |= disruption.Etcd
			}
		case node.KindFile.ID(layout.BalancerManifest), node.KindFile.ID(layout.KeepalivedManifest):
			parts |= disruption.Balancer
		}
	}
	if m.Node.Role == config.LoadBalancer {
		parts |= disruption.Balancer
	}
	if !r.changesVersionOf(m) && node.RestartsKubelet(m.Changes) {
		parts |= disruption.Kubelet
	}
	return parts
}

// RestartsEtcd reports whether the changes of m interrupt its member of etcd.
func (r *Rollout) RestartsEtcd(m *reach.Machine) bool {
	return r.stops(m)&disruption.Etcd != 0 || r.Etcd.has(m)
}

// OutageWarnings returns a warning if the change of machines restarts a member of etcd that the quorum needs.
// voters is the number of members that vote by then.
func (r *Rollout) OutageWarnings(machines []*reach.Machine, voters int) []string {
	if voters >= 3 || !slices.ContainsFunc(machines, r.RestartsEtcd) {
		return nil
	}
	return []string{"The API has an outage: with fewer than three control planes, the API stops whenever a member of etcd restarts"}
}

// pausesEtcd reports whether the plan has skipped so many control planes that etcd can spare none of the others. It does
// that only to replace certificates that have expired.
func (r *Rollout) pausesEtcd() bool {
	declared, reached := len(r.Via.Cluster.ControlPlanes()), len(r.Via.ControlPlanes())
	return reached < declared && !status.NewMajority(declared, reached-1).HasQuorum()
}

// isHalfChanged reports whether an interrupted change has restarted everything on the node m already: one of the version,
// of the keys, or one for which m was drained. Its gate then excuses nothing, because that change may be the cause. If the node was broken before, it is
// reverted, and the next run measures it again.
func (r *Rollout) isHalfChanged(m *reach.Machine) bool {
	isStrict := r.changesVersionOf(m) || r.ChangesKeys || slices.Contains(r.Nodes.Cordoned, m.Node.Name)
	return isStrict && m.Node.Role != config.LoadBalancer && node.IsUnfinished(m.Changes) && !node.RestartsWorkloads(m.Changes)
}

// convergeInPhases converges m to partial states, and waits after each. In an upgrade the static pods change first,
// under the running kubelet. In a rollback they change last, because no kubelet may be newer than its API server.
// If that API server is not ready, a rollback changes all at once: the old version may be its repair.
func (r *Rollout) convergeInPhases(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	successors := r.successorConditions(ctx, m, sink)
	podsLast := r.IsRollback() && !r.replacesEtcdFirst(m) && m.CheckAPIReady(ctx) == nil
	if !podsLast && hasStuckPods(ctx, m) {
		if err := stopStuckPods(ctx, m, sink); err != nil {
			return err
		}
	}
	if err := r.ReplaceEtcdFirst(ctx, m, sink); err != nil {
		return err
	}
	target := revertibleState(m)
	steps := []node.State{target}
	switch {
	case podsLast:
		steps = []node.State{install.WithoutPods(target), target}
	case !r.IsRollback() && node.ChangesPods(m.Changes) && node.RestartsKubelet(m.Changes):
		steps = []node.State{install.WithoutKubelet(target), target}
	}
	for i, s := range steps {
		if err := m.Converge(ctx, s, sink); err != nil {
			return err
		}
		if i == 0 && podsLast { // its static pods have not changed yet
			if err := install.WaitEtcdAndAPIServer(ctx, r.Via, m, sink); err != nil {
				return err
			}
			if node.RestartsKubelet(m.Changes) {
				waitKubeletSynced(ctx, r.Via, m, sink)
			}
			continue
		}
		if err := r.waitControlPlane(ctx, m, successors, sink); err != nil {
			return err
		}
		successors = nil // the static pods change only once
	}
	return nil
}

// waitKubeletSynced waits until a restarted kubelet reports its static pods, before their manifests change. Otherwise
// it may wait two minutes for the volumes of the new pods. A failure only costs time, so it is a warning.
func waitKubeletSynced(ctx context.Context, via *reach.Reach, m *reach.Machine, sink event.Sink) {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	err := wait.Wait(ctx, sink, wait.Condition{Name: "the kubelet knows its static pods", Node: m.Node.Name,
		Test: func(ctx context.Context) error {
			return via.API().CheckStaticPodsRunning(ctx, m.Node.Name)
		}})
	if err != nil {
		sink.Emit(event.Event{Kind: event.Warning, Message: "its static pods may take two minutes longer: " + err.Error()})
	}
}

// replacesEtcdFirst reports whether the API server of m is stopped while its etcd restarts. One that changes, too, keeps
// its manifest if it is the only one, and in an upgrade: a rollback needs it.
func (r *Rollout) replacesEtcdFirst(m *reach.Machine) bool {
	hasOther := slices.ContainsFunc(r.members(), func(o *reach.Machine) bool { return o != m && o.Host != nil })
	return node.ChangesPod(m.Changes, "etcd") && (!node.ChangesPod(m.Changes, layout.APIServer) || r.Change == nil && hasOther)
}

// StopsAPIServer reports whether the API server of m restarts only because its etcd does.
func (r *Rollout) StopsAPIServer(m *reach.Machine) bool {
	return !node.ChangesPod(m.Changes, layout.APIServer) && (node.ChangesPod(m.Changes, "etcd") || r.Etcd.has(m))
}

// ReplaceEtcdFirst stops the API server of m, and then gives m its new etcd. The next converge starts the API server again.
// Without etcd it would accept requests that it cannot answer, and the kubelet would wait a minute for those.
// It does nothing unless [Rollout.replacesEtcdFirst].
func (r *Rollout) ReplaceEtcdFirst(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	if !r.replacesEtcdFirst(m) {
		return nil
	}
	if err := reach.StopAPIServer(ctx, m, sink); err != nil {
		return err
	}
	etcdOnly := install.WithoutAPI(m.State)
	if err := m.Converge(ctx, etcdOnly, sink); err != nil {
		return err
	}
	return install.WaitPodsOf(ctx, m, etcdOnly, install.GateTimeout(r.Via), sink)
}

// successorTimeout is how long new leaders may take after the API server has become ready.
const successorTimeout = 30 * time.Second

// successorConditions returns a condition for each leading controller manager or scheduler that m's changes restart.
// Call it before the restart. A condition releases the Lease of the ended leader, and holds when there is a successor.
//
// The controller manager never releases its Lease itself. The scheduler does so only if its API server still runs.
func (r *Rollout) successorConditions(ctx context.Context, m *reach.Machine, sink event.Sink) (conditions []wait.Condition) {
	for _, candidate := range m.Candidates() {
		if !node.ChangesPod(m.Changes, candidate.Name) {
			continue
		}
		identity, err := r.Via.API().LeaderIdentity(ctx, candidate)
		if err != nil || identity == "" {
			continue // the change may be the repair of this program, and a Lease expires by itself
		}
		conditions = append(conditions, wait.Condition{Name: candidate.Name + " has a leader", Node: m.Node.Name,
			Test: func(ctx context.Context) error {
				released, err := r.Via.API().ReplaceLeader(ctx, candidate, identity)
				if released {
					sink.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: "Lease " + candidate.Name, Message: "released"})
				}
				return err
			}})
	}
	return conditions
}

// waitControlPlane is like [install.WaitControlPlane], and also waits for the result of [Rollout.successorConditions].
// A missing successor is only a warning, because the health gate decides whether m works.
func (r *Rollout) waitControlPlane(ctx context.Context, m *reach.Machine, successors []wait.Condition, sink event.Sink) error {
	timeout := install.GateTimeout(r.Via)
	if err := install.WaitStaticPods(ctx, m, timeout, sink); err != nil { // first, or the old leaders would answer
		return err
	}
	election, cancel := context.WithCancel(ctx)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	defer cancel()
	var missing error
	waiting.Go(func() {
		defer exit.OnPanic()
		missing = wait.Wait(election, sink, successors...)
	})
	if err := install.WaitServing(ctx, m, timeout, sink); err != nil {
		return err
	}
	defer time.AfterFunc(successorTimeout, cancel).Stop()
	waiting.Wait()
	if missing != nil && ctx.Err() == nil {
		sink.Emit(event.Event{Kind: event.Warning, Message: "continuing without a new leader: " + missing.Error()})
	}
	return nil
}

// rollBatch changes one batch of workers in parallel. first says that no batch came before it in this run.
func (r *Rollout) rollBatch(ctx context.Context, batch []*reach.Machine, first bool) error {
	// An interrupted run may have left other nodes cordoned. The pods of this batch need them, and so do their own.
	if first && (r.Change != nil || len(r.Nodes.Unfinished) > 0 || slices.ContainsFunc(batch, r.drains)) {
		if err := reach.Overrule(ctx, r.Via, r.uncordonExcept(ctx, reach.Names(batch)...)); err != nil {
			return err
		}
	}
	if first && r.IsRollback() { // its workers come before its objects
		if err := r.cordonSkipped(ctx); err != nil {
			return err
		}
	}
	registered, err := r.Via.API().NodeNames(ctx)
	if err != nil {
		return err
	}
	reach.SkipDisconnected(r.Via)
	if batch = slices.DeleteFunc(slices.Clone(batch), (*reach.Machine).Skipped); len(batch) == 0 {
		return nil
	}
	gate, err := workload.NewGate(ctx, r.Via, reach.Names(batch)...)
	if gate, err = r.overruleGate(ctx, gate, err); err != nil {
		return err
	}
	drained := reach.Names(slices.DeleteFunc(slices.Clone(batch), r.keepsPods))
	return r.withWorkloadGate(ctx, gate, func(ctx context.Context) error {
		// A worker that dies of its change is not skipped, or the next batch would get that change, too.
		return r.Via.RunParallelStageStrict(workersStep, batch, func(m *reach.Machine, sink event.Sink) error {
			if !registered[m.Node.Name] { // it has no Node to drain or to check
				return m.Converge(ctx, m.State, sink)
			}
			return r.rollAmong(ctx, m, drained, sink)
		})
	})
}

// Finish uncordons the nodes that an earlier run has left cordoned, unless they are skipped. It looks at the workloads
// of an unfinished batch, and saves a change of version as finished. Call it when the cluster is ready.
func (r *Rollout) Finish(ctx context.Context) error {
	if err := r.uncordonExcept(ctx); err != nil {
		return err
	}
	if err := workload.Finish(ctx, r.Via); err != nil {
		return err
	}
	if r.Change == nil {
		return nil
	}
	return SaveFinished(r.Via, *r.Change)
}

// Applied returns the settings to save as applied while the rollout runs. During a change of version they have the
// version that the cluster is leaving.
func (r *Rollout) Applied() statedir.Applied {
	w := statedir.AppliedFrom(r.Via.Cluster)
	switch {
	case r.Change == nil:
	case r.Change.Back:
		w.Kubernetes = r.Change.To
	default:
		w.Kubernetes = r.Change.From
	}
	return w
}
