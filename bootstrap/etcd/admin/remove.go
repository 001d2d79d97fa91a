package admin

import (
	"context"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
)

// RemoveOptions configures [Remove].
type RemoveOptions struct {
	Member string // node name, member name, or member ID in hex
	Force  bool   // remove the member even if it is healthy
	// NoSnapshot skips the snapshot before the removal.
	NoSnapshot bool
}

// Remove returns the operation that removes a member from etcd. It refuses if the remaining voters would have no quorum. In a cluster made by
// hand, it also deletes the Node of a dead control plane and removes it from the declaration, because joins and resets
// would wait for it.
func Remove(opts RemoveOptions) operation.Operation[*MembershipPlan] {
	return operation.Returning(operation.RemoveMember, func(ctx context.Context, f *fleet.Fleet, p *MembershipPlan) error {
		q, err := open(ctx, f)
		if err != nil {
			return err
		}
		return opts.plan(f, q, p)
	})
}

// removeMode is the part of [Remove] that depends on where the command runs: [overSSH] or [byHand].
type removeMode interface {
	// find returns the member with that name or ID.
	find(q *Members, nameOrID string) (*Member, error)
	// healthyRemedy returns what to do about the refusal to remove a healthy control plane.
	healthyRemedy() string
	// addRemoval adds to p the step that removes e. The step adds notes to p's value.
	addRemoval(q *Members, e *Member, p *MembershipPlan)
}

// removeModeOf returns the mode of the command that made f.
func removeModeOf(f *fleet.Fleet) removeMode {
	if f.LocalNode != "" {
		return byHand{f}
	}
	return overSSH{f}
}

// plan checks that the member may be removed from q. It checks again with the lock, because another may have left meanwhile.
func (o RemoveOptions) plan(f *fleet.Fleet, q *Members, p *MembershipPlan) error {
	mode := removeModeOf(f)
	e, err := mode.find(q, o.Member)
	if err != nil {
		return err
	}
	guard := func(q *Members, e *Member) error {
		if err := q.requireQuorum("remove " + e.name()); err != nil || e.ID == 0 {
			return err
		}
		return guardRemove(mode, e, q.majorityWithout(e), o.Force)
	}
	if err := guard(q, e); err != nil {
		return err
	}
	change := &p.Value
	*change = status.MembershipChange{Member: e.name(), Before: q.majority(), After: q.majority()}
	if e.ID != 0 {
		change.ID, change.After = fmt.Sprintf("%x", e.ID), q.majorityWithout(e)
	}
	p.Subject = e.name()
	p.Risks = plan.RemoveMember.Each(fmt.Sprintf("%s leaves etcd for good. Now %s; then %s", e.name(), change.Before, change.After))
	p.Recheck = func(ctx context.Context) error {
		now, err := observeMembers(ctx, f)
		if err != nil {
			return err
		}
		same, err := mode.find(now, o.Member)
		if err != nil {
			return err
		}
		return guard(now, same)
	}
	if e.ID != 0 && !o.NoSnapshot {
		addSnapshot(&p.Plan, f, q, beforeRemove, &change.Snapshot)
	}
	mode.addRemoval(q, e, p)
	return nil
}

// majorityWithout returns the majority that remains if e is removed.
func (q *Members) majorityWithout(e *Member) status.Majority {
	is := q.majority()
	if e.Learner {
		return is
	}
	healthy := is.Voting
	if e.healthy() {
		healthy--
	}
	return status.NewMajority(is.Voters-1, healthy)
}

// guardRemove refuses a removal that would leave no quorum. Unless force is set, it also refuses to remove a healthy,
// declared control plane.
func guardRemove(mode removeMode, e *Member, after status.Majority, force bool) error {
	switch {
	case !e.Learner && after.Voters == 0:
		return exit.New(exit.Failed, "remove "+e.name()+": it is the only member",
			"slipway reset on the machine, or slipway destroy, takes a whole cluster off")
	case !e.Learner && after.Voting < after.Quorum:
		return exit.New(exit.Failed,
			"remove "+e.name()+": "+
				fmt.Sprintf("of the %d voters that remain %d are healthy, and %d must be", after.Voters, after.Voting,
					after.Quorum),
			"bring another member back first, or remove one that is dead: slipway etcd members shows them")
	case e.healthy() && e.Machine != nil && !force:
		return exit.New(exit.Failed, "remove "+e.name()+": it is healthy, and a declared control plane: "+
			"its machine would be left with an API server that has no etcd",
			mode.healthyRemedy())
	}
	return nil
}

// removeMember removes e from etcd, unless it is no member any more. It then adds change to the cluster's record
// through api, or through any API server if api is nil.
func removeMember(
	ctx context.Context, f *fleet.Fleet, q *Members, e *Member, api *kube.Client, change record.Amendment,
) error {
	if e.ID != 0 {
		err := f.RunStage("remove", func(sink event.Sink) error {
			if e.leads() && q.checkAllHealthy() == nil {
				if err := e.Conn.MoveLeader(ctx); err != nil {
					return err
				}
			}
			by := slices.DeleteFunc(q.HealthyVoters(), func(o *Member) bool { return o == e })
			if err := by[0].Conn.RemoveMember(ctx, e.ID); err != nil {
				return err
			}
			sink.Emit(event.Event{Kind: event.Changed, Node: e.name(), Subject: fmt.Sprintf("etcd member %x", e.ID),
				Message: "removed"})
			return nil
		})
		if err != nil {
			return err
		}
	}
	if err := record.Amend(ctx, f, api, "etcd remove", change); err != nil {
		fleet.Warn(f.Sink, err.Error()) // the member is gone, and the rest must follow
	}
	return nil
}
