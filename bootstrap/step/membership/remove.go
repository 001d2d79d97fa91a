package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/step/dead"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/workload"
	"github.com/slipway/slipway/distro/kube/issued"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki/access"
)

// Removal removes the nodes that were applied and are no longer declared.
type Removal struct {
	via     *reach.Reach
	members *Changes
	Forget  []string // names of machines that are given up if they do not answer

	Gone []*reach.Machine // machines to remove or to clean
	// KeepAddresses is set until a move is complete. Nodes are recorded with their former addresses meanwhile.
	KeepAddresses bool
}

// NewRemoval returns a Removal without nodes. forget names machines that are given up if they do not answer.
func NewRemoval(members *Changes, forget []string) *Removal {
	return &Removal{via: members.via, members: members, Forget: forget}
}

// FindGone finds the nodes that are no longer declared, connects to them, stores them in r.Gone, and adds their removal
// to p. It includes machines that left earlier and could not be cleaned. p warns of those that still do not answer.
func (r *Removal) FindGone(ctx context.Context, p *plan.Plan) error {
	nodes, left := r.via.UndeclaredNodes()
	if err := r.checkForget(nodes, left); err != nil {
		return err
	}
	for _, n := range nodes {
		r.Gone = append(r.Gone, r.members.formerMachine(n))
	}
	r.AddUncleaned(left)
	_ = reach.ForEach(r.Gone, func(m *reach.Machine) error { // each failure is kept in its machine
		if reach.IsOriginalID(r.via, m.FormerClusterID) {
			m.ConnectErr = errOfOriginal
		} else if m.Host == nil && m.ConnectErr == nil {
			m.ConnectErr = m.Reach(ctx)
		}
		return nil
	})
	r.reviewUncleaned(ctx, p)
	r.PlanGone(p)
	return ctx.Err()
}

// PlanGone adds the nodes in Gone to p, apart from those that have left and cannot be cleaned now.
func (r *Removal) PlanGone(p *plan.Plan) {
	for _, m := range r.Gone {
		if m.FormerClusterID == "" || m.Host != nil {
			p.Nodes = append(p.Nodes, plan.Node{
				Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(),
				Removed: true, Unreachable: m.Host == nil,
			})
		}
	}
}

// FindLosses adds to each removed node of p the claims that it strands and the pods that nothing creates again. It
// refuses drains of these nodes that must not begin.
func FindLosses(ctx context.Context, via *reach.Reach, p *plan.Plan) error {
	var leaving []string
	for _, n := range p.Nodes {
		if n.Removed && !via.Cluster.Declares(n.Name) {
			leaving = append(leaving, n.Name)
		}
	}
	if len(leaving) == 0 {
		return nil
	}
	client := via.API()
	claims, err := client.StrandedClaims(ctx, leaving)
	if err != nil {
		return err
	}
	var drained []string
	for i, n := range p.Nodes {
		if !n.Removed || via.Cluster.Declares(n.Name) {
			continue
		}
		pods, err := client.BarePods(ctx, n.Name)
		if err != nil {
			return err
		}
		p.Nodes[i].StrandedClaims, p.Nodes[i].LostPods = claims[n.Name], pods
		if !n.Unreachable {
			drained = append(drained, n.Name)
		}
	}
	drains := workload.Drains{Via: via, Purpose: workload.ForRemoval, Batches: [][]string{drained}}
	for _, m := range reach.WithChanges(via.WithRole(config.Worker)) {
		drains.Spare = append(drains.Spare, m.Node.Name)
	}
	return drains.Guard(ctx, client)
}

// AddUncleaned adds to Gone the machines that left the cluster and were not cleaned, unless they are declared again.
func (r *Removal) AddUncleaned(left []statedir.RemovedNode) {
	for _, n := range left {
		if !isDeclaredAgain(r.via, n) {
			m := r.via.NewMachine(n.Node)
			m.FormerClusterID = n.Cluster
			r.Gone = append(r.Gone, m)
		}
	}
}

// reviewUncleaned decides about the machines that left the cluster and were not cleaned. Such a machine still has its
// kubelet: unless its name is denied, it joins again when it starts, and its Node has to be removed once more.
func (r *Removal) reviewUncleaned(ctx context.Context, p *plan.Plan) {
	if !slices.ContainsFunc(r.Gone, func(m *reach.Machine) bool { return m.FormerClusterID != "" }) {
		return
	}
	registered := registered(ctx, r.via)
	isFromBackup := r.via.Dir.State().Unfinished.Restored() != nil // then a Node does not show that the machine is back
	r.Gone = slices.DeleteFunc(r.Gone, func(m *reach.Machine) bool {
		switch {
		case m.FormerClusterID == "" || m.ConnectErr == nil:
			return false
		case reach.IsForeign(m.ConnectErr):
			p.Warnings = append(p.Warnings, m.Node.Name+": "+reusedWarning(m))
			return true
		case m.FormerClusterID == r.via.Certs.ClusterID() && !errors.Is(m.ConnectErr, errOfOriginal) &&
			registered[m.Node.Name] && !isFromBackup && !r.via.Cluster.Declares(m.Node.Name):
			m.FormerClusterID = ""
			return false
		case r.forgets(m):
			r.via.Sink.Emit(event.Event{Kind: event.Warning, Node: m.Node.Name, Message: forgottenWarning})
			return true
		}
		p.Warnings = append(p.Warnings, m.Node.Name+": "+uncleanWarning(r.via, m))
		return false
	})
}

var errOfOriginal = errors.New("it belongs to the original of this restored cluster")

// reusedWarning is the warning about a removed node whose machine belongs to another cluster or node by now.
func reusedWarning(m *reach.Machine) string {
	return "its machine is left as it is: " + m.ConnectErr.Error()
}

// uncleanWarning is the warning about a machine that left the cluster and could not be cleaned.
func uncleanWarning(via *reach.Reach, m *reach.Machine) string {
	if errors.Is(m.ConnectErr, errOfOriginal) {
		return fmt.Sprintf("%v, and is left as it is. If the original is gone for good: "+
			"`slipway apply --accept replace-original`", errOfOriginal)
	}
	return fmt.Sprintf("it is out of the cluster, but its machine does not answer and could not be cleaned: "+
		"bring it back and apply again, or give it up with `slipway apply --gone %s` (%v)",
		m.Node.Name, m.ConnectErr)
}

// registered returns the names of the nodes in the API. There are none if no API server answers.
func registered(ctx context.Context, via *reach.Reach) map[string]bool {
	names, err := via.API().NodeNames(ctx)
	if err != nil {
		return nil // nothing can be removed then, and the next apply asks again
	}
	return names
}

// isDeclaredAgain reports whether the machine of n, which left the cluster, is declared again.
func isDeclaredAgain(via *reach.Reach, n statedir.RemovedNode) bool {
	for _, m := range via.Machines {
		if m.Node.Name == n.Name && m.Facts.Cluster == n.Cluster && m.Facts.Node == n.Name {
			return true
		}
	}
	return slices.ContainsFunc(via.Cluster.Nodes, func(declared config.Node) bool { return declared.Address == n.Address })
}

// forgottenWarning is the warning about a machine that is given up. It does not say whether that would join again:
// only the names of workers are denied, and not for ever.
const forgottenWarning = "forgotten as it is: should it ever start again, " +
	"it still has its programs and its keys; keep it off the network, or install it anew"

// forgets reports whether the operator has given m up: now, or for the restore or the recovery before this run. The
// earlier word does not count for a machine that answers again, nor for the original of a copy, which lives on.
func (r *Removal) forgets(m *reach.Machine) bool {
	earlier := r.via.Dir.State().Unfinished.Aftermath
	isSilent := m.ConnectErr != nil && !errors.Is(m.ConnectErr, errOfOriginal)
	isStillGone := earlier != nil && isSilent && slices.Contains(earlier.Gone, m.Node.Name)
	return isStillGone || slices.Contains(r.Forget, m.Node.Name)
}

// checkForget refuses names that are declared. An unknown name is only a warning, because an interrupted run of the same
// command may have forgotten that machine.
func (r *Removal) checkForget(nodes []config.Node, left []statedir.RemovedNode) error {
	for _, name := range r.Forget {
		known := slices.ContainsFunc(nodes, func(n config.Node) bool { return n.Name == name }) ||
			slices.ContainsFunc(left, func(n statedir.RemovedNode) bool { return n.Name == name })
		switch {
		case r.via.Cluster.Declares(name):
			return exit.New(exit.Input, "--gone "+name+": it is in the file",
				fmt.Sprintf("`delete node %q` from the cluster file first", name))
		case known:
		case r.via.View().IsNew():
			return exit.New(exit.Input, "--gone "+name+": nothing is known of an earlier cluster, and this would make an empty one",
				remedy.Restore+" brings a cluster back. For a new one, leave the flag out")
		default:
			event.Warn(r.via.Sink, "--gone "+name+": no machine of that name was applied, or it is forgotten or cleaned already")
		}
	}
	return nil
}

// removeDead is [Removal.removeAll] for machines that did not answer when the plan was made. It changes nothing while
// one of them shows a sign of life.
func (r *Removal) removeDead(ctx context.Context, machines []*reach.Machine) error {
	client := r.via.API()
	err := r.via.RunParallelStageStrict("remove", machines, func(m *reach.Machine, sink event.Sink) error {
		if r.via.Cluster.Declares(m.Node.Name) { // the Node is another machine's by now
			return nil
		}
		return dead.WaitProven(ctx, r.via, client, m, sink)
	})
	if err != nil {
		return err
	}
	if err := workload.Excuse(ctx, r.via, reach.Names(machines)...); err != nil {
		return err
	}
	return r.removeAll(ctx, machines)
}

// removeAll removes the nodes of these machines in parallel, and then cleans the machines.
func (r *Removal) removeAll(ctx context.Context, machines []*reach.Machine) error {
	client := r.via.API()
	if err := recordLeaving(ctx, r.via, client, machines); err != nil {
		return err
	}
	workers := slices.DeleteFunc(slices.Clone(machines), func(m *reach.Machine) bool {
		return m.Node.Role != config.Worker || m.FormerClusterID != "" || r.via.Cluster.Declares(m.Node.Name)
	})
	err := r.via.RunParallelStage("remove", machines, func(m *reach.Machine, sink event.Sink) error {
		return r.remove(ctx, client, m, sink)
	})
	if failed := denyRemoved(ctx, r.via, client, workers); failed != nil { // the next run removes them again
		return errors.Join(err, failed)
	}
	r.Gone = slices.DeleteFunc(r.Gone, func(m *reach.Machine) bool { return slices.Contains(machines, m) && r.isSettled(m) })
	return errors.Join(err, r.via.Dir.Update(r.rememberNodes))
}

// isSettled reports whether m has left the cluster, and its machine needs no more cleaning.
func (r *Removal) isSettled(m *reach.Machine) bool {
	return m.FormerClusterID != "" && (m.IsCleaned() || reach.IsForeign(m.ConnectErr) || r.forgets(m))
}

// denyRemoved makes the API servers refuse those of workers that have left. That cannot be done earlier: a drain needs
// the kubelet, and its heartbeats show whether the machine is dead.
func denyRemoved(ctx context.Context, via *reach.Reach, client *kube.Client, workers []*reach.Machine) error {
	left := slices.DeleteFunc(workers, func(m *reach.Machine) bool { return m.FormerClusterID == "" })
	if len(left) == 0 {
		return nil
	}
	if err := keys.DenyWorkers(ctx, via, left); err != nil {
		return fmt.Errorf("deny the certificates of the removed workers: %w", err)
	}
	for _, name := range reach.Names(left) { // it may have registered again in the meantime
		if err := client.DeleteNode(ctx, name); err != nil {
			return err
		}
	}
	return nil
}

// recordLeaving records the certificates of the workers that leave now. A full record does not keep a node in the
// cluster.
func recordLeaving(ctx context.Context, via *reach.Reach, client *kube.Client, gone []*reach.Machine) error {
	var leaving []config.Node
	for _, m := range gone {
		if m.FormerClusterID == "" {
			leaving = append(leaving, m.Node)
		}
	}
	err := keys.RecordWorkers(ctx, client.Typed, via.Cluster, leaving)
	if errors.Is(err, issued.ErrFull) {
		event.Warn(via.Sink, "do not give the names and addresses of "+config.JoinNodeNames(leaving)+
			" to control planes: "+err.Error())
		return nil
	}
	return err
}

func (r *Removal) remove(ctx context.Context, client *kube.Client, m *reach.Machine, sink event.Sink) error {
	if m.Host == nil {
		if m.ConnectErr = m.Reach(ctx); ctx.Err() != nil {
			return ctx.Err()
		}
	}
	// A machine that left before may have joined again by itself. If it left another cluster, a Node of its name
	// here belongs to another machine.
	ours := m.FormerClusterID == "" || m.FormerClusterID == r.via.Certs.ClusterID()
	if ours && m.Node.Role != config.LoadBalancer && !r.via.Cluster.Declares(m.Node.Name) {
		if err := r.removeNode(ctx, client, m, sink); err != nil {
			return err
		}
	}
	m.FormerClusterID = cmp.Or(m.FormerClusterID, r.via.Certs.ClusterID())
	var err error
	if m.ConnectErr == nil {
		err = m.Clean(ctx, false, sink)
	}
	switch {
	case m.IsCleaned():
	case reach.IsForeign(m.ConnectErr):
		event.Warn(sink, reusedWarning(m))
	case r.forgets(m):
		sink.Emit(event.Event{Kind: event.Warning, Message: forgottenWarning})
	case m.ConnectErr != nil:
		sink.Emit(event.Event{Kind: event.Warning, Message: uncleanWarning(r.via, m)})
	default:
		return fmt.Errorf("%w (it is out of the cluster; `--gone %s` gives the machine up)", err, m.Node.Name)
	}
	return nil
}

// removeNode removes m's node from the cluster. If the machine answers, the node is drained first.
func (r *Removal) removeNode(ctx context.Context, client *kube.Client, m *reach.Machine, sink event.Sink) error {
	if m.ConnectErr != nil {
		return dead.RemoveNode(ctx, r.via, client, m, sink)
	}
	if m.Node.Role == config.ControlPlane {
		return r.members.removeControlPlane(ctx, client, m, sink)
	}
	if _, revoked := r.via.Certs.Access.FindDenial(access.NodePrefix + m.Node.Name); revoked && m.FormerClusterID == "" {
		return r.removeRevoked(ctx, client, m, sink)
	}
	leaving := &disruption.Disruption{Via: r.via, Machine: m, Absence: quorum.Removal, Drain: disruption.DrainAlways,
		Batch: slices.DeleteFunc(reach.Names(r.Gone), r.via.Cluster.Declares)}
	if err := leaving.Out(ctx, sink); err != nil {
		return err
	}
	return client.DeleteNode(ctx, m.Node.Name)
}

// removeRevoked removes a worker whose kubelet the API servers refuse. A drain would wait for that kubelet in vain, so
// the machine is cleaned first, which stops its pods.
func (r *Removal) removeRevoked(ctx context.Context, client *kube.Client, m *reach.Machine, sink event.Sink) error {
	if err := m.Clean(ctx, false, sink); err != nil {
		return fmt.Errorf("%w (switch the machine off, and apply again)", err)
	}
	if err := client.DeleteNode(ctx, m.Node.Name); err != nil {
		return err
	}
	ctx, cancel := r.via.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, dead.PodsDeletedCondition(client, m.Node.Name))
}

// removalOrder sorts the nodes that leave: those that do not answer, the control planes that do, and the others. It
// drops machines that have left before, and cannot be cleaned now.
func removalOrder(gone []*reach.Machine) (silent, others, planes []*reach.Machine) {
	for _, m := range gone {
		switch {
		case m.Host == nil && m.FormerClusterID != "":
		case m.Host == nil:
			silent = append(silent, m)
		case m.Node.Role != config.ControlPlane || m.FormerClusterID != "":
			others = append(others, m)
		default:
			planes = append(planes, m)
		}
	}
	return silent, others, planes
}

// removeMember removes m's member from etcd. It refuses if the others would have no quorum, or if m runs and cannot
// be stopped.
func (c *Changes) removeMember(ctx context.Context, m *reach.Machine, sink event.Sink) error {
	client, members, err := votingClient(ctx, c.via)
	if err != nil {
		return err
	}
	defer client.Close()
	c.Members = members
	if err := c.findHealthy(ctx); err != nil {
		return err
	}
	member, there := quorum.FindMember(members, m.Node)
	if !there {
		return nil
	}
	if m.Host == nil {
		if seen := m.ProbeAgain(ctx); seen.Runs() {
			return exit.Unfit(m.Node.Name, "it cannot be reached, but it is not dead either: it "+seen.Seen, seen.Remedy)
		}
	}
	if err := c.guardRemoval(m); err != nil {
		return err
	}
	q := c.view()
	for _, e := range q.All { // the voter that has listed the members speaks for them
		e.Conn = client
	}
	if err := RemoveMember(ctx, q, q.On(m.Node), sink); err != nil {
		return err
	}
	delete(c.Entries, m.Node.Name)
	delete(c.Healthy, member.Peer)
	c.Members = slices.DeleteFunc(members, func(o etcd.Member) bool { return o.ID == member.ID })
	return SaveEntries(c.via.Dir, c.Entries)
}

// removeControlPlane removes a control plane that is no longer declared. Its kubelet knows only the API server on the
// same machine, so the order matters. A member that votes: drain the node, hand over etcd's leadership and the shared
// address, stop the API server, remove the member, delete the Node. A member that does not vote: that API server
// does not work, so the machine is cleaned first. Without its API server, the kubelet cannot report that a pod has
// stopped, and a drain would never end.
func (c *Changes) removeControlPlane(ctx context.Context, client *kube.Client, m *reach.Machine, sink event.Sink) error {
	if c.dead(m) {
		if err := m.Clean(ctx, false, sink); err != nil {
			return err
		}
		return dead.RemoveNode(ctx, c.via, client, m, sink)
	}
	if c.guardRemoval(m) != nil { // removeMember looks again, and refuses before anything is drained
		return c.removeMember(ctx, m, sink)
	}
	leaving := &disruption.Disruption{Via: c.via, Machine: m, Absence: quorum.Removal,
		Stops: disruption.Etcd | disruption.Balancer, Drain: disruption.DrainAlways}
	if err := leaving.Out(ctx, sink); err != nil {
		return err
	}
	if err := reach.StopAPIServer(ctx, m, sink); err != nil { // a machine with a broken disk must be able to leave
		event.Warn(sink, "requests may hang until the load balancers notice that it has left: "+err.Error())
	}
	if err := c.removeMember(ctx, m, sink); err != nil {
		return err
	}
	return client.DeleteNode(ctx, m.Node.Name)
}
