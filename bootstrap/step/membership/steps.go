package membership

import (
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
)

// Step is one change of etcd's members, and the state after it.
type Step struct {
	Kind      StepKind
	Name      string
	does      string
	voters    int
	tolerates int // failures of voters without losing quorum; less than 0: quorum is lost
}

func (s Step) String() string {
	return fmt.Sprintf("%s; %d voters then, any %d may fail", s.does, s.voters, max(0, s.tolerates))
}

// StepKind says what a Step does.
type StepKind int

const (
	StepRemove StepKind = iota // remove a member that does not vote
	StepJoin                   // add a learner, and let it vote when it has caught up
	StepLeave                  // drain a control plane, and remove its member
)

// Stage is the stage of an apply in which the step is made, by which its time is known.
func (k StepKind) Stage() string {
	switch k {
	case StepJoin:
		return "join"
	case StepLeave:
		return "remove"
	}
	return "members"
}

// Steps returns the changes of the members in the order in which they are made. Members that do not vote are removed first, because each
// of them counts against the quorum. New ones join next, one at a time. Members that vote leave last.
func (c *MemberChanges) Steps(declared []*fleet.Machine) (out []Step) {
	voters, healthy := c.countVoters("")
	add := func(kind StepKind, name, does string) {
		out = append(out, Step{kind, name, does, voters, tolerated(healthy, voters)})
	}
	for _, m := range c.Former {
		member, known := c.memberOf(m.Node)
		if !known || !c.dead(m) {
			continue
		}
		if !member.Learner {
			voters--
		}
		add(StepRemove, m.Node.Name, "its member, which does not vote, is removed")
	}
	for _, member := range c.lostData {
		if !member.Learner {
			voters--
		}
		add(StepRemove, member.Name, "its member, which has lost its data, is removed")
	}
	for _, m := range declared {
		if why, yes := c.joining[m.Node.Name]; yes {
			voters, healthy = voters+1, healthy+1
			add(StepJoin, m.Node.Name, "enters "+why+", votes when it has caught up")
		}
	}
	for _, m := range c.Former {
		switch _, known := c.memberOf(m.Node); {
		case !known:
			add(StepLeave, m.Node.Name, "its member has left already")
		case !c.dead(m):
			voters, healthy = voters-1, healthy-1
			add(StepLeave, m.Node.Name, "drained; hands over leadership and address; its member leaves")
		}
	}
	return out
}

// countVoters counts the voters, and the healthy ones among them, without the member that has the given peer URL.
func (c *MemberChanges) countVoters(without string) (voters, healthy int) {
	for _, m := range c.Members {
		if m.Learner || m.Peer == without {
			continue
		}
		voters++
		if c.Healthy[m.Peer] {
			healthy++
		}
	}
	return voters, healthy
}

// tolerated returns how many healthy voters may fail before quorum is lost. It is negative if quorum is lost already.
func tolerated(healthy, voters int) int { return healthy - (voters/2 + 1) }

// tolerance returns how many voters may fail now.
func (c *MemberChanges) tolerance() int {
	voters, healthy := c.countVoters("")
	return tolerated(healthy, voters)
}

// warnings says whether the fault tolerance goes down, temporarily or permanently.
func (c *MemberChanges) warnings(steps []Step) (out []string) {
	was := c.tolerance()
	least, last := was, was
	for _, s := range steps {
		least, last = min(least, s.tolerates), s.tolerates
	}
	switch {
	case last < was:
		out = append(out, fmt.Sprintf("etcd survives the loss of %d of its voters now, and of %d afterwards", was, last))
	case least < was && least >= 0:
		out = append(out, fmt.Sprintf("etcd survives the loss of %d of its voters now, of %d while members change, and of %d afterwards", was, least, last))
	}
	return out
}

// refusal says why m's member must not be removed: the others would have no quorum. It is "" if they would.
func (c *MemberChanges) refusal(m *fleet.Machine) string {
	voters, healthy := c.countVoters(components.PeerURL(m.Node))
	if tolerated(healthy, voters) >= 0 {
		return ""
	}
	return fmt.Sprintf("without its member, %d of the other %d voters answer, which is no majority", healthy, voters)
}
