// Package membership adds control planes to a cluster that serves, and removes nodes that are no longer declared.
package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/view"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/plan"
)

// Changes holds the difference between etcd's members and the declared control planes, and provides the steps that
// remove it. [reach.Reach.Former] has the control planes that leave.
type Changes struct {
	via       *reach.Reach
	Entries   Entries           // the settings with which each member first started
	Members   []etcd.Member     // nil if no member votes
	Healthy   map[string]bool   // by peer URL: members that answer and vote
	joining   map[string]string // by node name: declared control planes without a vote, and how each joins
	staleData map[string]bool   // by node name: those of joining that still have the data of a removed member
	lostData  []etcd.Member     // members of declared control planes whose data is gone
	moved     []etcd.Member     // members whose control planes have new addresses, with their former URLs
	rebuild   *rebuild          // nil unless most members have moved
	// Deferred is set if members must change, but none votes. It holds the reason. [Changes.AfterOutageStep] makes the
	// changes, and clears it.
	Deferred error
}

// NoChanges returns Changes for a command that leaves etcd's members as they are.
func NoChanges(via *reach.Reach, entries Entries) *Changes {
	return &Changes{via: via, Entries: entries}
}

// Joining returns the names of the declared control planes whose etcd members have no vote yet.
func (c *Changes) Joining() []string { return slices.Sorted(maps.Keys(c.joining)) }

// Joins reports whether m is a declared control plane whose etcd member has no vote yet.
func (c *Changes) Joins(m *reach.Machine) bool { return c.joining[m.Node.Name] != "" }

// memberOf returns the member at the address of n.
func (c *Changes) memberOf(n config.Node) (etcd.Member, bool) {
	return quorum.FindMember(c.Members, n)
}

// dead reports whether the member of a control plane that leaves does not vote. Such a member can only be removed.
func (c *Changes) dead(m *reach.Machine) bool { return !c.Healthy[components.PeerURL(m.Node)] }

// StillRunning returns the control planes that are no longer declared and still run. The load balancers keep them as
// backends until they are cleaned.
func (c *Changes) StillRunning() (out []config.Node) {
	for _, m := range c.via.Former {
		if m.Host != nil && m.Facts.Cluster == c.via.Certs.ClusterID() {
			out = append(out, m.Node)
		}
	}
	return out
}

// formerMachine returns the machine of a node that is no longer declared. A former control plane has one already; its
// connection is reused.
func (c *Changes) formerMachine(n config.Node) *reach.Machine {
	for _, m := range c.via.Former {
		if m.Node.Name == n.Name {
			return m
		}
	}
	return c.via.NewMachine(n)
}

// needed reports whether any control plane joins or leaves.
func (c *Changes) needed() bool { return len(c.joining)+len(c.lostData)+len(c.via.Former) > 0 }

// ChangesMembers reports whether etcd's membership itself changes. It does not when a control plane leaves whose member
// was removed before.
func (c *Changes) ChangesMembers() bool {
	known := func(m *reach.Machine) bool { _, known := c.memberOf(m.Node); return known }
	return c.Members != nil &&
		(len(c.joining)+len(c.lostData)+len(c.moved) > 0 || slices.ContainsFunc(c.via.Former, known))
}

// RemoveDeadSteps returns a step for each member that will never vote again: its control plane has left the file and it
// does not vote, or it has lost its data. These steps come first, because each such member counts against the quorum.
func (c *Changes) RemoveDeadSteps() []plan.Step {
	return c.steps(kindRemove, "members", c.removeMember)
}

// JoinSteps returns a step for each control plane that joins etcd. The load balancers must know it by then.
// in.Members must be c.Entries.
func (c *Changes) JoinSteps(in *components.Input) []plan.Step {
	return c.steps(kindJoin, "join", func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
		return c.joinMember(ctx, in, m, sink)
	})
}

// VoteSteps returns the steps that start only the members of the control planes that join, and give them their votes.
// The load balancers need not know of that. [Changes.JoinSteps] must follow, and start the rest.
func (c *Changes) VoteSteps(in *components.Input) (steps []plan.Step) {
	for _, m := range c.joinOrder(c.via.ControlPlanes()) {
		steps = append(steps, step.If(c.joining[m.Node.Name] != asVoter,
			step.OnMachines(c.via, "vote", "only its member starts, so that etcd can spare another", []*reach.Machine{m},
				func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
					return c.addVoter(ctx, in, m, withOnlyEtcd, sink)
				}))...)
	}
	return steps
}

func (c *Changes) steps(
	kind changeKind, name string, do func(context.Context, *reach.Machine, event.Sink) error,
) (steps []plan.Step) {
	for _, change := range c.order(c.via.ControlPlanes()) {
		if change.kind == kind {
			steps = append(steps, step.OnMachines(c.via, name, change.String(), []*reach.Machine{change.machine}, do)...)
		}
	}
	return steps
}

// Steps returns the steps that take the nodes in r.Gone out of the cluster and clean their machines. Those in dead are
// for the nodes that do not answer. They come before any wait, because pods on a dead machine never become ready. A later
// apply cleans such a machine, if it comes back.
//
// In living, control planes leave last and one at a time. Each of these steps first calls guard, which may refuse.
func (r *Removal) Steps(guard func(context.Context) error) (dead, living []plan.Step) {
	add := func(does string, machines ...*reach.Machine) {
		living = append(living, step.New("remove", does, func(ctx context.Context) error {
			if err := guard(ctx); err != nil {
				return err
			}
			return r.removeAll(ctx, machines)
		}, reach.Names(machines)...)...)
	}
	silent, others, planes := removalOrder(r.Gone)
	if len(silent) > 0 {
		dead = step.New("remove", "it does not answer, so its Node and its pods are deleted", func(ctx context.Context) error {
			return r.removeDead(ctx, silent)
		}, reach.Names(silent)...)
	}
	if len(others) > 0 {
		add("drained, deleted from the cluster, cleaned", others...)
	}
	changes := r.members.order(r.via.ControlPlanes())
	for _, m := range planes {
		does := "deleted from the cluster, and cleaned"
		if i := slices.IndexFunc(changes, func(c memberChange) bool {
			return c.kind == kindLeave && c.machine == m
		}); i >= 0 {
			does = changes[i].String()
		}
		add(does, m)
	}
	return dead, living
}

// memberChange is one change of etcd's members, and the state after it.
type memberChange struct {
	kind      changeKind
	machine   *reach.Machine
	does      string
	voters    int
	tolerates int // failures of voters without losing quorum; less than 0: quorum is lost
}

func (c memberChange) String() string {
	if c.tolerates <= 0 {
		return fmt.Sprintf("%s; voters then: %d, and none may fail", c.does, c.voters)
	}
	return fmt.Sprintf("%s; voters then: %d, and any %d may fail", c.does, c.voters, c.tolerates)
}

// changeKind says what a memberChange does.
type changeKind int

const (
	kindRemove changeKind = iota // remove a member that does not vote
	kindJoin                     // add a learner, and let it vote when it has caught up
	kindLeave                    // drain a control plane, and remove its member
)

// order returns the changes of the members in the order in which they are made. Members that do not vote are removed
// first, because each of them counts against the quorum. New ones join next, one at a time. Members that vote leave
// last.
func (c *Changes) order(declared []*reach.Machine) (out []memberChange) {
	now := c.view().Majority()
	voters, healthy := now.Voters, now.Voting
	if c.Deferred != nil { // the others will have started
		voters = len(declared) - len(c.joining)
		healthy = voters
	}
	add := func(kind changeKind, m *reach.Machine, does string) {
		out = append(out, memberChange{kind, m, does, voters, tolerated(healthy, voters)})
	}
	for _, m := range c.via.Former {
		member, known := c.memberOf(m.Node)
		if !known || !c.dead(m) {
			continue
		}
		if !member.Learner {
			voters--
		}
		add(kindRemove, m, "its member, which does not vote, is removed")
	}
	for _, m := range declared {
		member, lost := quorum.FindMember(c.lostData, m.Node)
		if !lost {
			continue
		}
		if !member.Learner {
			voters--
		}
		add(kindRemove, m, "its member, which has lost its data, is removed")
	}
	for _, m := range c.joinOrder(declared) {
		if c.joining[m.Node.Name] == asVoter {
			add(kindJoin, m, "its other programs start")
			continue
		}
		voters, healthy = voters+1, healthy+1
		add(kindJoin, m, "enters "+c.joining[m.Node.Name]+", votes when it has caught up")
	}
	for _, m := range c.via.Former {
		switch _, known := c.memberOf(m.Node); {
		case !known:
			add(kindLeave, m, "its member has left already")
		case !c.dead(m):
			voters, healthy = voters-1, healthy-1
			add(kindLeave, m, "drained; hands over leadership and address; its member leaves")
		}
	}
	return out
}

// joinOrder returns those of the declared control planes that join. A learner that an earlier run has left comes
// first, because etcd accepts no other until that one votes. The others keep the order of the file.
func (c *Changes) joinOrder(declared []*reach.Machine) []*reach.Machine {
	var learners, others []*reach.Machine
	for _, m := range declared {
		switch member, known := c.memberOf(m.Node); {
		case !c.Joins(m):
		case known && member.Learner:
			learners = append(learners, m)
		default:
			others = append(others, m)
		}
	}
	return append(learners, others...)
}

// view returns the members as they were last observed.
func (c *Changes) view() *quorum.Members {
	return quorum.Of(c.Members, func(m etcd.Member) error {
		if c.Healthy[m.Peer] {
			return nil
		}
		return errors.New("it does not answer as a healthy member")
	})
}

// tolerated returns how many healthy voters may fail before quorum is lost. It is negative if quorum is lost already.
func tolerated(healthy, voters int) int {
	return healthy - max(1, status.NewMajority(voters, healthy).Quorum)
}

// tolerance returns how many voters may fail now.
func (c *Changes) tolerance() int {
	now := c.view().Majority()
	return tolerated(now.Voting, now.Voters)
}

// warnings says whether the fault tolerance goes down, temporarily or permanently.
func (c *Changes) warnings(steps []memberChange) (out []string) {
	was := c.tolerance()
	least, last := was, was
	for _, s := range steps {
		least, last = min(least, s.tolerates), s.tolerates
	}
	switch {
	case last < was:
		out = append(out, fmt.Sprintf("etcd survives the loss of %d of its voters now, and of %d afterwards", was, last))
	case least < was && least >= 0:
		out = append(out, fmt.Sprintf("etcd survives the loss of %d of its voters now, of %d while members change, "+
			"and of %d afterwards", was, least, last))
	}
	return out
}

// guardRemoval returns an error if the other members would have no quorum without that of m.
func (c *Changes) guardRemoval(m *reach.Machine) error {
	q := c.view()
	if err := q.CheckSpare(q.On(m.Node), quorum.Removal); err != nil {
		return exit.Unfit(m.Node.Name, err.Error(), "repair the others first: `slipway doctor` says how")
	}
	return nil
}

// View returns what a planner must know of the members. c may be nil.
func (c *Changes) View() (seen view.Members) {
	if c == nil {
		return seen
	}
	seen.Known, seen.Joining, seen.Leaving = c.Members != nil, c.Joining(), c.StillRunning()
	seen.Change = c.ChangesMembers() || c.Deferred != nil || len(c.via.Former) > 0
	for _, n := range c.via.Cluster.ControlPlanes() {
		if member, known := c.memberOf(n); known && !member.Learner {
			seen.Voters = append(seen.Voters, n.Name)
		}
	}
	if m := c.Survivor(); m != nil {
		seen.Survivor = m.Node.Name
	}
	return seen
}
