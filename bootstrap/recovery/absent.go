package recovery

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/check/life"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/statedir"
)

// A control plane is absent if the command has no connection to it. A recovery cannot stop its etcd, and cannot read its
// data. If the absent ones live, they may be the cluster, and the survivor the one that is cut off.

// findAbsent returns the absent control planes. It includes members that neither the file nor the record knows at their
// addresses. kept is the unfinished recovery, or empty.
func findAbsent(ctx context.Context, via *reach.Reach, kept *statedir.Recovery) ([]*reach.Machine, error) {
	absent := slices.DeleteFunc(via.AllControlPlanes(), func(m *reach.Machine) bool { return m.Host != nil })
	members, err := listMemberNodes(ctx, via, kept)
	if err != nil {
		return nil, err
	}
	for _, n := range members {
		if quorum.MachineOf(via, n) == nil {
			n.SSH = via.Cluster.SSH
			absent = append(absent, via.NewMachine(n))
		}
	}
	return absent, nil
}

// listMemberNodes returns the other nodes of the unfinished recovery, or else those of all members that the connected
// control planes know. A member that does not run is asked through its data.
func listMemberNodes(ctx context.Context, via *reach.Reach, kept *statedir.Recovery) (out []config.Node, err error) {
	if len(kept.Others) > 0 {
		return kept.OtherNodes()
	}
	for _, m := range quorum.Reached(via) {
		members, _, err := quorum.AskMember(ctx, via, m)
		if err != nil { // no member runs on m
			found, err := m.CheckData(ctx)
			if err != nil {
				return nil, exit.OnNode(m.Node.Name, err)
			}
			members = found.Members
		}
		nodes, err := quorum.MemberNodes(members)
		if err != nil {
			return nil, exit.OnNode(m.Node.Name, err)
		}
		for _, n := range nodes {
			if !slices.ContainsFunc(out, func(o config.Node) bool { return o.Address == n.Address }) {
				out = append(out, n)
			}
		}
	}
	return out, nil
}

// guardNames refuses those of a flag's names that are no control plane, or whose member runs on a connected machine.
func guardNames(ctx context.Context, via *reach.Reach, absent []*reach.Machine, flag string, names []string) error {
	known := slices.Compact(slices.Sorted(slices.Values(reach.Names(slices.Concat(via.AllControlPlanes(), absent)))))
	var refusals []error
	for _, name := range names {
		hasLeft := slices.ContainsFunc(via.Cluster.ControlPlanes(), func(n config.Node) bool { return n.Name == name })
		if !slices.Contains(known, name) && !hasLeft { // the declaration on a node may be older than etcd's list
			refusals = append(refusals, operation.RecoveryError(exit.Failed, flag+" names "+name+", which is no control plane",
				"expected of "+sanitize.JoinWithAnd(known)))
		}
	}
	for _, m := range quorum.Reached(via) {
		if !slices.Contains(names, m.Node.Name) {
			continue
		}
		if _, _, err := quorum.AskMember(ctx, via, m); err == nil {
			refusals = append(refusals, operation.RecoveryError(exit.Failed, flag+" names "+m.Node.Name+", whose etcd member runs",
				"leave it out. If its data is no good all the same, name it with `--accept data-loss`, and stop it there first: "+
					"`mv /etc/kubernetes/manifests/etcd.yaml /root/`"))
		}
	}
	return errors.Join(refusals...)
}

// guardNoLife refuses if an absent control plane shows a sign of life, or if an API server is ready at the endpoint. No
// flag overrides that. probe is [reach.Machine.Probe] or [reach.Machine.ProbeAgain], and code the exit code.
func guardNoLife(
	ctx context.Context, via *reach.Reach, absent []*reach.Machine,
	probe func(*reach.Machine, context.Context) life.Verdict, code int,
) error {
	applied := via.Dir.State().AppliedNodes()
	askEndpoint := wait.Start(func() string { return via.ServingEndpoint(ctx) })
	err := reach.ForEach(absent, func(m *reach.Machine) error {
		if reach.IsForeign(m.ConnectErr) && m.Facts.Cluster != via.Certs.ClusterID() { // it runs, for another cluster
			return nil
		}
		switch seen := probe(m, ctx); {
		case seen.Liveness == life.Serving:
			return operation.RecoveryError(code, "it "+seen.Seen+": etcd has its quorum, and a recovery would lose its writes",
				servingRemedy(via, code))
		case seen.Runs() && isReplacement(via, m, applied):
			return replacementError(via, seen, code)
		case seen.Runs() && !via.Reaches(m.Node) && quorum.IsAhead(ctx, via, m):
			return operation.RecoveryError(code, "its etcd has later writes than this machine's",
				"run `slipway etcd recover` on "+m.Node.Name+" instead")
		case seen.Runs():
			return operation.RecoveryError(code, "it "+seen.Seen+", so its etcd may have the latest writes", seen.Remedy)
		}
		return ctx.Err()
	})
	endpoint := askEndpoint()
	if err != nil || endpoint == "" {
		return cmp.Or(err, ctx.Err())
	}
	if slices.ContainsFunc(quorum.Reached(via), func(m *reach.Machine) bool { return m.IsServing(ctx) }) {
		return nil // an unfinished recovery has started the survivor, which answers at the endpoint
	}
	return operation.RecoveryError(code,
		"an API server is ready at "+endpoint+": etcd has its quorum elsewhere, and a recovery would lose its writes",
		servingRemedy(via, code))
}

// isReplacement reports whether the cluster file declares m at an address that none of the applied control planes has.
func isReplacement(via *reach.Reach, m *reach.Machine, applied []config.Node) bool {
	return via.Reaches(m.Node) && len(applied) > 0 && slices.Contains(via.Machines, m) &&
		!slices.ContainsFunc(applied, func(n config.Node) bool { return n.Role == config.ControlPlane && n.Address == m.Node.Address })
}

// replacementError is the refusal for a replacement that runs and cannot be inspected. The survivor's record lacks it,
// but would also lack a member that the others have added while the survivor was cut off.
func replacementError(via *reach.Reach, seen life.Verdict, code int) error {
	remedy := seen.Remedy
	if code != exit.Quorum { // an unfinished recovery remembers the machine
		remedy += ". If it has never joined, you can also recover with the control planes that " + via.Cluster.File +
			" had before, and declare it afterwards"
	}
	return operation.RecoveryError(code,
		"it is new in the cluster file, and only a login can show that it has not joined etcd yet. It "+seen.Seen, remedy)
}

// servingRemedy is the remedy if etcd has its quorum on control planes that the command cannot reach.
func servingRemedy(via *reach.Reach, code int) string {
	remedy := via.Remedies().Reconnect()
	if code == exit.Quorum {
		remedy += ". Then cancel the recovery: `slipway etcd recover --abandon`"
	}
	return remedy
}

// seeAll returns the view of the connected and the absent control planes.
func seeAll(ctx context.Context, via *reach.Reach, absent []*reach.Machine) recoveryplan.View {
	return quorum.See(ctx, via, slices.Concat(connectedPlanes(via), absent))
}

// connectedPlanes returns the declared and former control planes that the command has logged in to.
func connectedPlanes(via *reach.Reach) []*reach.Machine {
	return slices.DeleteFunc(via.AllControlPlanes(), func(m *reach.Machine) bool { return m.Host == nil })
}

// guardConfirmed refuses unless given names each silent control plane as gone, and each one whose data is missing as lost.
// Its disk may only be unmounted, and may hold the latest writes. Data that is found on its disk is never missing, whatever
// the operator says. code is the exit code.
func guardConfirmed(ctx context.Context, via *reach.Reach, absent []*reach.Machine, given recoveryplan.Command, code int) error {
	for _, m := range connectedPlanes(via) {
		if err := m.GuardUnbound(); err != nil {
			return operation.RecoveryError(code, err.Error(), layout.BindEtcdRemedy)
		}
	}
	if what, how := seeAll(ctx, via, absent).Lacks(given); what != "" {
		return operation.RecoveryError(code, what, how)
	}
	return nil
}
