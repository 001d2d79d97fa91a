package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
	"github.com/slipway/slipway/pki"
)

// decide checks that etcd has lost its quorum permanently, and chooses the member to recover from. It returns an error if
// no recovery is needed or possible. If the recovery kept is unfinished, it returns that one, with Resumed set. It changes
// nothing in the cluster.
func decide(
	ctx context.Context, via *reach.Reach, kept *statedir.Recovery, absent []*reach.Machine, opts recoveryplan.Command,
) (*statedir.Recovery, error) {
	err := errors.Join(
		guardNames(ctx, via, absent, "--gone", opts.Gone),
		guardNames(ctx, via, absent, "--accept data-loss", opts.DataLost),
	)
	if err != nil && kept == nil { // the names may be those of a recovery that has finished
		_, hasLeader := guardLeader(ctx, via)
		err = cmp.Or(hasLeader, err)
	}
	if err != nil {
		return nil, err
	}
	if kept != nil {
		return resume(ctx, via, kept, absent, opts)
	}
	return planNew(ctx, via, absent, opts)
}

// planNew plans a recovery while none is unfinished. If one is possible, a refusal names all that it still needs.
func planNew(ctx context.Context, via *reach.Reach, absent []*reach.Machine, opts recoveryplan.Command) (*statedir.Recovery, error) {
	var lost *quorum.LostError
	var alive error
	err := via.RunStage("quorum", func(event.Sink) error {
		err := quorum.Guard(ctx, via, opts.DataLost...)
		if err == nil {
			return explainNoRecovery(ctx, via, absent)
		}
		if !errors.As(err, &lost) {
			return err
		}
		alive = guardNoLife(ctx, via, absent, (*reach.Machine).Probe, exit.Failed)
		return nil
	})
	if err != nil {
		return nil, err
	}
	left := slices.DeleteFunc(lost.Left(), func(name string) bool { return slices.Contains(reach.Names(absent), name) })
	if len(left) == 0 {
		return nil, cmp.Or(alive, operation.RecoveryError(exit.Failed, "no member on any control plane can start", lost.Remedy()))
	}
	if lost.MovedData != "" {
		return nil, operation.RecoveryError(exit.Failed, "control planes have new addresses, which a recovery cannot give them", lost.Remedy())
	}
	if err := via.RunStage("data", func(event.Sink) error { return checkAllData(ctx, via, "") }); err != nil {
		return nil, err
	}
	p, unfit := chooseSurvivor(via, seeAll(ctx, via, absent), left, opts)
	if unfit == nil {
		if err := guardSurvivorKeys(ctx, via, controlPlaneNamed(via, p.Survivor)); err != nil {
			return nil, cmp.Or(alive, err) // no flag would help
		}
	}
	if err := errors.Join(alive, unfit, guardConfirmed(ctx, via, absent, opts, exit.Failed)); err != nil {
		return nil, err
	}
	p.Voters, p.GivenUp, p.Others = lost.Voters(), opts.DataLost, describeOthers(ctx, via, absent, p.Survivor)
	return p, nil
}

// explainNoRecovery returns why no recovery takes place although the quorum is not lost permanently: etcd has a leader,
// an absent control plane lives, no member answers, or a majority can still start. The result is never nil.
func explainNoRecovery(ctx context.Context, via *reach.Reach, absent []*reach.Machine) error {
	answers, err := guardLeader(ctx, via)
	if err != nil {
		return err
	}
	if err := guardNoLife(ctx, via, absent, (*reach.Machine).Probe, exit.Failed); err != nil {
		return err
	}
	if !answers && !slices.ContainsFunc(quorum.Reached(via), hasUsableData) {
		return operation.RecoveryError(exit.Failed, "no control plane that answers has data from which etcd can start",
			quorum.RestoreRemedy(ctx, via))
	}
	return operation.RecoveryError(exit.Failed,
		"etcd has no leader, but a majority of its members have data that they can start from, on machines that answer",
		"they come to a quorum by themselves once they run and reach each other: "+
			"see to ports 2379 and 2380 between them. `slipway doctor` says why one does not run. "+
			"A member whose data is lost all the same is named with `--accept data-loss`")
}

// hasUsableData reports whether m has data that is not known to be damaged.
func hasUsableData(m *reach.Machine) bool {
	return m.Facts.EtcdData == node.EtcdDataPresent && (m.DataCheck == nil || m.DataCheck.Broken == "")
}

// guardLeader returns an error if any member knows a leader. answers reports whether any member answers.
func guardLeader(ctx context.Context, via *reach.Reach) (answers bool, err error) {
	for _, m := range quorum.Reached(via) {
		_, leader, err := quorum.AskMember(ctx, via, m)
		if err == nil && leader {
			return true, operation.RecoveryError(exit.Failed, "etcd has its quorum: there is nothing to recover",
				"`slipway doctor` says what is wrong, and how to replace control planes that are gone")
		}
		answers = answers || err == nil
	}
	return answers, nil
}

// checkAllData examines the etcd data on all control planes of the cluster that answer, except the named one.
func checkAllData(ctx context.Context, via *reach.Reach, but string) error {
	return reach.ForEach(quorum.Reached(via), func(m *reach.Machine) error {
		if m.Node.Name == but {
			return nil
		}
		_, err := m.CheckData(ctx)
		return err
	})
}

// chooseSurvivor plans the recovery from the member with the latest data, or from the one that opts names. left names the
// members that can start. There must be one, and all must have been checked.
func chooseSurvivor(via *reach.Reach, seen recoveryplan.View, left []string, opts recoveryplan.Command) (*statedir.Recovery, error) {
	var members []*reach.Machine
	var untried, why string
	for _, m := range via.AllControlPlanes() {
		if !slices.Contains(left, m.Node.Name) || (opts.From != "" && opts.From != m.Node.Name) {
			continue
		}
		switch s := cmp.Or(m.DataCheck, &node.EtcdCheck{Untried: "the takeover from kubeadm has not reached it"}); {
		case s.Untried != "":
			untried, why = m.Node.Name, s.Untried
		case s.HasData && s.Broken == "":
			members = append(members, m)
		}
	}
	switch {
	case untried != "" && len(members) == 0:
		return nil, operation.RecoveryError(exit.Failed, "the etcd data of "+untried+" could not be looked into: "+why,
			"see to that, and run this again. Otherwise "+seen.RestoreFrom(untried)+" makes a cluster of that data")
	case untried != "":
		opts.From = snapshots.WithLatestData(members).Node.Name
		return nil, operation.RecoveryError(exit.Failed, "whether "+untried+" has the latest data cannot be told: "+why,
			"see to that, or run "+seen.Needs(opts).String()+"; what the others have is moved aside, not deleted")
	case len(members) == 0:
		return nil, operation.RecoveryError(exit.Failed, "no member on "+cmp.Or(opts.From, "any control plane")+" can start",
			"name one of "+sanitize.JoinWithAnd(left)+", or leave --survivor out")
	}
	best := snapshots.WithLatestData(members)
	out := &statedir.Recovery{Survivor: best.Node.Name, Revision: best.DataCheck.Revision,
		Written: best.DataCheck.Written, Begun: time.Now().UTC().Truncate(time.Second)}
	if !via.Cluster.Declares(out.Survivor) {
		return nil, operation.RecoveryError(exit.Failed, out.Survivor+" has the data, and is not in the file",
			remedy.Declare(out.Survivor)+", until another has joined")
	}
	out.Reached = highestRevision(via, 0)
	return out, nil
}

// highestRevision returns the highest revision that any checked member has, or before if that is higher.
func highestRevision(via *reach.Reach, before int64) int64 {
	for _, m := range via.AllControlPlanes() {
		if m.DataCheck != nil {
			before = max(before, m.DataCheck.Revision)
		}
	}
	return before
}

// describeOthers lists the control planes except the survivor, and says what happens to each.
func describeOthers(
	ctx context.Context, via *reach.Reach, absent []*reach.Machine, survivor string,
) (out []statedir.OtherControlPlane) {
	for _, m := range slices.Concat(connectedPlanes(via), absent) {
		if m.Node.Name == survivor {
			continue
		}
		other := statedir.OtherControlPlane{Name: m.Node.Name, Address: m.Node.Address.String()}
		switch {
		case m.Host == nil:
			other.Is, other.Silent = m.Probe(ctx).Seen, true
		case m.Facts.Cluster != via.Certs.ClusterID():
			other.Is = "is in no cluster, and stays as it is"
		case m.DataCheck != nil && m.DataCheck.HasData:
			other.Is = describeData(m.DataCheck) + ": its etcd and API server are stopped, and the data moved aside"
		default:
			other.Is = "its etcd and API server are stopped, and what data it has is moved aside"
		}
		out = append(out, other)
	}
	return out
}

// describeData describes the data of a member that does not survive.
func describeData(s *node.EtcdCheck) string {
	said := "its data cannot be read"
	if s.Revision > 0 {
		said = fmt.Sprintf("its data reaches revision %d", s.Revision)
	}
	switch {
	case s.Broken != "":
		said += ", and etcd cannot start from it (" + s.Broken + ")"
	case s.Untried != "":
		said = "its data could not be looked into (" + s.Untried + ")"
	case !s.Written.IsZero():
		said += ", last written to at " + s.Written.Format("2006-01-02 15:04:05 MST")
	}
	return said
}

// guardSurvivorKeys refuses a survivor that has missed a rotation. It would start with the former keys, and its Secrets
// may be encrypted with a retired one. A restore handles both.
func guardSurvivorKeys(ctx context.Context, via *reach.Reach, m *reach.Machine) error {
	if via.Certs.Serial() == 0 {
		return nil
	}
	files, err := reach.ReadFiles(ctx, m, []string{pki.KeyringPath})
	var own *pki.Set
	if text := files[pki.KeyringPath]; text != nil {
		own, err = pki.FromKeyring(text)
	}
	if err != nil {
		return exit.OnNode(m.Node.Name, fmt.Errorf("read %s: %w", pki.KeyringPath, err))
	}
	if !via.Certs.Supersedes(own) {
		return nil
	}
	return operation.RecoveryError(exit.Failed, m.Node.Name+" has missed a rotation of keys, and would bring the former keys back",
		"restore its data with the new keys: `slipway etcd snapshot`, then `slipway backup restore` "+
			"with the file that it names. A backup may be newer than that data")
}
