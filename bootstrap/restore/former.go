package restore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/internal/backup/restoreplan"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// A former machine was part of the cluster, and the file no longer declares a node at its address: an old control
// plane, or a machine whose node name another machine has now. If one went on running, there would be a second cluster
// beside the restored one.

// nameAndAddress names a machine by both: two machines can have had the same node name.
func nameAndAddress(n config.Node) string { return fmt.Sprintf("%s (%s)", n.Name, n.Address) }

// answering returns those of machines that are connected.
func answering(machines []*reach.Machine) []*reach.Machine {
	return slices.DeleteFunc(slices.Clone(machines), func(m *reach.Machine) bool { return m.Host == nil })
}

// findFormer finds the former machines, and adds them to the reach and the journal. The restore stops those that
// answer. The user must confirm that the others are dead.
func (r *Restore) findFormer(ctx context.Context) error {
	via := r.via
	candidates, err := r.formerCandidates(ctx)
	if err != nil {
		return err
	}
	if err := r.guardGone(candidates); err != nil {
		return err
	}
	via.DeclareFormer(candidates)
	err = via.RunParallelStage("former", via.Former, func(m *reach.Machine, _ event.Sink) error { return r.judgeFormer(ctx, m) })
	if err != nil {
		return err
	}
	via.DropFormer(func(m *reach.Machine) bool {
		if m.Host == nil {
			return r.hasMoved(m.Node)
		}
		return m.Facts.Cluster != via.Certs.ClusterID() // it was reset, or is in another cluster by now
	})
	r.journal.Former = nil
	for _, m := range via.Former {
		r.journal.Former = append(r.journal.Former,
			statedir.FormerNode{Name: m.Node.Name, Role: m.Node.Role, Address: m.Node.Address, Gone: m.Host == nil})
	}
	return r.guardUnknownPlanes(ctx)
}

// judgeFormer connects to m, so that the restore can stop it. If that fails, m must show no sign of life, and the user
// must confirm that it is dead.
func (r *Restore) judgeFormer(ctx context.Context, m *reach.Machine) error {
	m.ConnectErr = reach.ErrOutOfReach
	if m.Node.Name != r.via.LocalNode { // a login to that name would lead to this machine
		m.ConnectErr = m.ReachAnyOwner(ctx)
	}
	isNamed := slices.Contains(r.options.Gone, m.Node.Name)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case m.ConnectErr == nil:
		return r.judgeAnswering(m, isNamed)
	case r.copyOf != "": // the original of a rehearsal keeps running
		m.Node.BMC = nil
	}
	isOutOfReach := errors.Is(m.ConnectErr, reach.ErrOutOfReach)
	seen := m.Probe(ctx)
	switch {
	case seen.Runs() && isOutOfReach:
		return exit.Unfit(m.Node.Name, "it "+seen.Seen,
			"it may be the cluster, or have later data than the backup, and two clusters must not run side by side. "+
				"To give its data up, switch it off, or run `slipway reset --accept stale-node` on "+m.Node.Name)
	case seen.Runs():
		return exit.Unfit(m.Node.Name, "it "+seen.Seen+", and cannot be stopped",
			"two clusters must not run side by side: "+seen.Remedy)
	case isNamed, r.journaled(m.Node).Gone, r.hasMoved(m.Node):
	case isOutOfReach:
		r.missing.addGone(m.Node, "whether it is dead or only out of reach cannot be told from here: it "+seen.Seen,
			"--gone says that a machine stays off, or has been reset")
	default:
		r.missing.addGone(m.Node, "it is not declared there any more, and does not answer: "+m.ConnectErr.Error(),
			"--gone says that a machine is dead for good. If it only cannot be reached, the old cluster may go on there: "+
				"bring it back, and the restore stops it")
	}
	return nil
}

// judgeAnswering is [Restore.judgeFormer] for a machine that is connected. isNamed is whether --gone names it.
func (r *Restore) judgeAnswering(m *reach.Machine, isNamed bool) error {
	if r.copyOf != "" && node.OriginalID(m.Facts.Cluster) == node.OriginalID(r.copyOf) {
		r.missing.add(lack{
			code: exit.Machine, node: m.Node.Name, risk: restoreplan.ReplaceOriginal,
			what: fmt.Sprintf("%s: it answers at %s, and belongs to the original. "+
				"The file declares no control plane of that cluster, so this restore would make a copy", m.Node.Name, m.Node.Address),
			advice: "replace-original moves the cluster to the new machines, and stops and cleans the old ones. " +
				"To rehearse, use a network from which the original cannot be reached",
		})
	}
	if m.Facts.Cluster != r.via.Certs.ClusterID() {
		return nil
	}
	m.Node.Name = m.Facts.Node // an archive may know it by an earlier name
	if isNamed {
		return exit.Unfit(m.Node.Name, fmt.Sprintf("it answers at %s, although --gone names it", m.Node.Address),
			"leave it out of --gone: it is stopped first, and cleaned at the end; or power it off")
	}
	return nil
}

// stopNotices returns the notices for the former control planes that the restore could not stop, or does not know.
func (r *Restore) stopNotices() []statedir.Notice {
	notice := pki.StopNotice{Cluster: r.copyOf, Revision: r.journal.Base}
	if r.copyOf == "" {
		notice = r.via.Certs.StopNotice(r.via.Certs.ClusterID(), r.journal.Base)
	}
	notices := []statedir.Notice{{StopNotice: notice}}
	for _, n := range r.journal.Former {
		if n.Gone && n.Role == config.ControlPlane {
			notices = append(notices, statedir.Notice{StopNotice: notice, To: n.Address})
		}
	}
	return notices
}

// journaled returns what an earlier run has noted of the former machine n. It is zero if that has noted nothing.
func (r *Restore) journaled(n config.Node) statedir.FormerNode {
	for _, noted := range r.journal.Former {
		if noted.Address == n.Address {
			return noted
		}
	}
	return statedir.FormerNode{}
}

// hasMoved reports whether former is an earlier address of a declared machine. That machine was the same node of the
// cluster before this restore has begun.
func (r *Restore) hasMoved(former config.Node) bool {
	m := r.via.Observed(former.Name)
	if m == nil || m.Facts.Cluster != r.via.Certs.ClusterID() || r.copyOf != "" || r.journaled(former).Address.IsValid() {
		return false
	}
	return m.Node.Role != config.ControlPlane || m.Facts.EtcdData != node.NoEtcdData
}

// guardUnknownPlanes refuses to replace a cluster that serves through control planes which this restore would not stop.
// Another operator may have added them.
func (r *Restore) guardUnknownPlanes(ctx context.Context) error {
	via := r.via
	if r.copyOf != "" || len(r.missing.lacks) > 0 { // it may serve through those that are missing
		return nil
	}
	endpoint := via.ServingEndpoint(ctx)
	if endpoint == "" || slices.ContainsFunc(quorum.Reached(via), func(m *reach.Machine) bool { return m.IsServing(ctx) }) {
		return ctx.Err()
	}
	return exit.New(exit.Input, "the cluster serves at "+endpoint+", through control planes that the file does not declare",
		"update the cluster file, for example with git pull. `kubectl get nodes -o wide` lists them")
}

// formerCandidates lists nodes that may be former machines. It knows them from the state directory, or if that is empty
// from the archive; from etcd members that still answer; and from etcd manifests on the machines.
func (r *Restore) formerCandidates(ctx context.Context) ([]config.Node, error) {
	known := r.pastNodes()
	var out []config.Node
	add := func(n config.Node) {
		at := func(o config.Node) bool { return o.Address == n.Address }
		if (n.Role == config.ControlPlane || r.via.Cluster.Declares(n.Name)) &&
			!slices.ContainsFunc(r.via.Cluster.Nodes, at) && !slices.ContainsFunc(out, at) {
			if n.SSH.Alias == "" && n.SSH.User == "" { // this operator has never declared it
				n.SSH = r.via.Cluster.SSH
			}
			out = append(out, n)
		}
	}
	for _, w := range r.journal.Former { // the state directory may have forgotten them already
		add(config.Node{Name: w.Name, Role: w.Role, Address: w.Address})
	}
	for _, n := range known { // with their latest names
		add(n)
	}
	for _, m := range r.via.ControlPlanes() {
		if m.Facts.Cluster != r.via.Certs.ClusterID() {
			continue
		}
		live, err := knownMembers(ctx, r.via, m)
		if err != nil {
			return nil, err
		}
		for _, n := range live {
			add(n)
		}
	}
	slices.SortStableFunc(out, func(a, b config.Node) int { return strings.Compare(a.Name, b.Name) })
	return out, nil
}

// pastNodes returns the nodes that the cluster is known to have had. The archive counts unless a control plane has shown
// that the state is up to date, or nothing proves it yet.
func (r *Restore) pastNodes() []config.Node {
	s := r.via.Dir.State()
	known := slices.Concat(s.AppliedNodes(), r.options.Others)
	if j := s.Unfinished.Restore; j != nil {
		known = append(known, memberNodes(j.Members)...)
	}
	isUpToDate := s.Nodes != nil && r.inPlace && !isOnNode(r.via) // a node may know nothing of those that have joined
	if isUpToDate || r.missing.needs(restoreplan.UnprovenBackup) || r.missing.needs(restoreplan.RetiredKey) {
		return known
	}
	return append(known, r.archivedPlanes()...)
}

// archivedPlanes lists the control planes in the archive: its etcd members, and those that its cluster file declares.
func (r *Restore) archivedPlanes() []config.Node {
	archived, _ := r.source.cluster(r.via.Cluster.Kubernetes)
	if archived == nil {
		return r.source.members
	}
	return slices.Concat(r.source.members, archived.ControlPlanes())
}

// memberNodes returns the control planes in a value of etcd's flag --initial-cluster.
func memberNodes(initial string) (nodes []config.Node) {
	for member := range strings.SplitSeq(initial, ",") {
		name, peer, _ := strings.Cut(member, "=")
		if n, ok := quorum.MemberNode(name, peer); ok {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// guardGone refuses a name in --gone that is declared. An unknown name is only a warning: a snapshot knows fewer machines
// than an archive, and a machine whose name was mistyped is still asked about.
func (r *Restore) guardGone(candidates []config.Node) error {
	for _, name := range r.options.Gone {
		isIt := func(n config.Node) bool { return n.Name == name }
		if slices.ContainsFunc(candidates, isIt) || slices.Contains(r.missing.silent, name) {
			continue
		}
		if r.wasLocalMachine(name) {
			return exit.New(exit.Input, "`--gone "+name+"`: it was this machine, by its name or its address",
				"leave it out of --gone: what it was ends with the restore")
		}
		if r.via.Cluster.Declares(name) {
			return exit.New(exit.Input, "`--gone "+name+"`: it is in the file, at the address that it had",
				fmt.Sprintf("`delete node %q` from the cluster file, or give it its new address", name))
		}
		event.Warn(r.via.Sink, "--gone "+name+": no control plane of that name is known")
	}
	return nil
}

// knownMembers lists the etcd members that m's own member knows. If it does not answer, they come from its manifest.
func knownMembers(ctx context.Context, via *reach.Reach, m *reach.Machine) (out []config.Node, err error) {
	was, there, err := membership.ReadEntry(ctx, via, m)
	if err != nil {
		return nil, exit.OnNode(m.Node.Name, err)
	}
	client, err := m.Etcd()
	if err != nil {
		return nil, err
	}
	members, err := client.KnownMembers(ctx)
	if err == nil {
		there = false // its answer is newer than the manifest
	}
	for _, member := range members {
		if n, ok := quorum.MemberNode(member.Name, member.Peer); ok {
			out = append(out, n)
		}
	}
	if there && was.Token == "" {
		out = append(out, memberNodes(was.Initial)...)
	}
	return out, client.Close()
}
