package membership

import (
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
)

// memberChange is one change of etcd's members, and the state after it.
type memberChange struct {
	kind      changeKind
	machine   *fleet.Machine
	does      string
	voters    int
	tolerates int // failures of voters without losing quorum; less than 0: quorum is lost
}

func (c memberChange) String() string {
	return fmt.Sprintf("%s; %d voters then, any %d may fail", c.does, c.voters, max(0, c.tolerates))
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
func (c *Changes) order(declared []*fleet.Machine) (out []memberChange) {
	now := c.view().Majority()
	voters, healthy := now.Voters, now.Voting
	if c.Deferred != nil { // the others will have started
		voters = len(declared) - len(c.joining)
		healthy = voters
	}
	add := func(kind changeKind, m *fleet.Machine, does string) {
		out = append(out, memberChange{kind, m, does, voters, tolerated(healthy, voters)})
	}
	for _, m := range c.fleet.Former {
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
		voters, healthy = voters+1, healthy+1
		add(kindJoin, m, "enters "+c.joining[m.Node.Name]+", votes when it has caught up")
	}
	for _, m := range c.fleet.Former {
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
func (c *Changes) joinOrder(declared []*fleet.Machine) []*fleet.Machine {
	var learners, others []*fleet.Machine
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
func (c *Changes) guardRemoval(m *fleet.Machine) error {
	q := c.view()
	if err := q.CheckSpare(q.On(m.Node), quorum.Removal); err != nil {
		return fleet.UnfitError(m.Node.Name, err.Error(), "wait until slipway status shows the others healthy, or repair them, and "+
			"apply again; if they are gone for good, too, "+c.fleet.CommandLine("etcd recover"))
	}
	return nil
}
