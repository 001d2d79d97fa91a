package recovery

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/recoveryplan"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/statedir"
)

// An unfinished recovery is resumed, unless the cluster has come back. In that case the user can abandon it.

// resume checks that the unfinished recovery p may continue, and updates it with the present state of the other control
// planes.
func resume(
	ctx context.Context, via *reach.Reach, p *statedir.Recovery, absent []*reach.Machine, opts recoveryplan.Command,
) (*statedir.Recovery, error) {
	p.Resumed = true
	if err := guardResume(ctx, via, p, opts.From); err != nil {
		return nil, err
	}
	opts.Gone, opts.DataLost = slices.Concat(opts.Gone, p.Silent()), slices.Concat(opts.DataLost, p.GivenUp)
	err := via.RunStage("quorum", func(event.Sink) error {
		if err := guardMajorityBack(ctx, via, p, opts.DataLost); err != nil {
			return err
		}
		return guardNoLife(ctx, via, absent, (*reach.Machine).Probe, exit.Quorum)
	})
	if err != nil {
		return nil, err
	}
	if err := guardConfirmed(ctx, via, absent, opts, exit.Quorum); err != nil {
		return nil, err
	}
	if err := via.RunStage("data", func(event.Sink) error { return checkAllData(ctx, via, p.Survivor) }); err != nil {
		return nil, err
	}
	p.GivenUp = slices.Compact(slices.Sorted(slices.Values(opts.DataLost)))
	p.Reached, p.Others = highestRevision(via, p.Reached), describeOthers(ctx, via, absent, p.Survivor)
	return p, nil
}

// guardResume refuses to continue from another member than the one that the recovery began with. It also corrects
// p.Forced: copying the data takes minutes, and an interruption may have left the survivor's old member in place.
func guardResume(ctx context.Context, via *reach.Reach, p *statedir.Recovery, from string) error {
	if from != "" && from != p.Survivor {
		return operation.RecoveryError(exit.Quorum,
			"the recovery was begun from "+p.Survivor+", and must be finished from there",
			"leave --survivor out")
	}
	m := controlPlaneNamed(via, p.Survivor)
	if m != nil && m.ConnectErr != nil && !reach.IsUnreachable(m.ConnectErr) && !reach.IsForeign(m.ConnectErr) {
		return operation.RecoveryError(exit.Quorum, "the recovery was begun from "+p.Survivor+": "+m.ConnectErr.Error(),
			"repair the SSH login, and run this again. If its data is lost, "+quorum.RestoreRemedy(ctx, via))
	}
	if m == nil || m.Host == nil {
		return operation.RecoveryError(exit.Quorum, "the recovery was begun from "+p.Survivor+", which does not answer",
			quorum.RestoreRemedy(ctx, via))
	}
	if damage, err := quorum.FindDamage(ctx, via, m); err != nil {
		return err
	} else if damage != "" {
		return operation.RecoveryError(exit.Quorum, "the recovery was begun from "+p.Survivor+", whose data is damaged: "+damage,
			quorum.RestoreRemedy(ctx, via))
	}
	if !p.Forced {
		return nil
	}
	has, err := agent.Ask(ctx, m.Agent, call.EtcdOrigin, call.None{})
	if err != nil {
		return exit.OnNode(p.Survivor, err)
	}
	p.Forced = !has.HasData || has.ID == p.ID()
	return nil
}

// guardMajorityBack refuses to continue if enough of the others have come back with their data. A majority holds every
// acknowledged write, and may have accepted more since.
// It does not ask whether they have a leader, because a forced survivor that runs keeps them from electing one.
func guardMajorityBack(ctx context.Context, via *reach.Reach, p *statedir.Recovery, givenUp []string) error {
	back, err := findUsableOthers(ctx, via, p, givenUp...)
	if err != nil || !hasQuorumWith(p, back) {
		return err
	}
	names := sanitize.JoinWithAnd(reach.Names(back))
	what := fmt.Sprintf("%s came back with data: with %s that is a majority of etcd's %d voters, and nothing needs to be recovered",
		names, p.Survivor, p.Voters)
	if p.Forced {
		what = fmt.Sprintf("%s came back with data and are a majority of etcd's %d voters, while %s is a cluster of its own by now",
			names, p.Voters, p.Survivor)
	}
	return operation.RecoveryError(exit.Quorum, what,
		"`slipway etcd recover --abandon` calls the recovery off; to go on nevertheless, switch off for good "+names)
}

// findUsableOthers returns the other control planes of the cluster that answer and have data from which etcd can start.
func findUsableOthers(
	ctx context.Context, via *reach.Reach, p *statedir.Recovery, givenUp ...string,
) (back []*reach.Machine, err error) {
	var mu sync.Mutex
	err = reach.ForEach(quorum.Reached(via), func(m *reach.Machine) error {
		if m.Node.Name == p.Survivor {
			return nil
		}
		why, err := quorum.ExplainUnusable(ctx, via, m, givenUp)
		if err != nil {
			return exit.OnNode(m.Node.Name, err)
		}
		mu.Lock()
		defer mu.Unlock()
		if why == "" {
			back = append(back, m)
		}
		return nil
	})
	slices.SortFunc(back, func(a, b *reach.Machine) int { return strings.Compare(a.Node.Name, b.Node.Name) })
	return back, err
}

// hasQuorumWith reports whether etcd has a quorum again without the recovery. back are the other members that have returned.
func hasQuorumWith(p *statedir.Recovery, back []*reach.Machine) bool {
	whole := len(back)
	if !p.Forced && whole > 0 {
		whole++ // the survivor is still one of them
	}
	return status.NewMajority(p.Voters, whole).HasQuorum()
}
