// Package admin inspects and maintains the members of etcd. It implements the subcommands of "slipway etcd", and the
// snapshots that are taken before risky changes.
package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
)

// Member is an etcd member with a client for it and its last known state. A declared control plane that is not a member
// has the ID 0.
type Member struct {
	etcd.Member
	Machine *fleet.Machine // the declared machine at the member's address; nil if there is none
	Conn    *etcd.Client   // nil if the member is not declared and has not started yet
	seen    etcd.Status
	err     error // why it is not healthy
}

// name is the name of the member's node, or else its own name or URL.
func (e *Member) name() string {
	if e.Machine != nil {
		return e.Machine.Node.Name
	}
	return cmp.Or(e.Name, e.Peer)
}

func (e *Member) answers() bool { return e.seen.ID != 0 }

func (e *Member) healthy() bool { return e.err == nil }

func (e *Member) leads() bool { return e.answers() && e.seen.Leader == e.seen.ID }

// Members are all members of etcd, with the state in which they were found.
type Members struct {
	All  []*Member
	from *Member // the member that the list comes from; nil if none answers and All holds the declared nodes
}

// majority counts the voters and the healthy ones.
func (q *Members) majority() status.Majority {
	voters, healthy := 0, 0
	for _, e := range q.All {
		if e.ID == 0 && q.from != nil || e.Learner {
			continue
		}
		voters++
		if e.healthy() {
			healthy++
		}
	}
	return status.NewMajority(voters, healthy)
}

func (q *Members) hasQuorum() bool {
	m := q.majority()
	return m.Quorum > 0 && m.Voting >= m.Quorum
}

// leader returns the healthy member that reports itself as the leader, or nil.
func (q *Members) leader() *Member {
	for _, e := range q.All {
		if e.healthy() && e.leads() {
			return e
		}
	}
	return nil
}

// HealthyVoters returns the healthy voters, the leader last.
func (q *Members) HealthyVoters() (out []*Member) {
	for _, e := range q.All {
		if e.healthy() && !e.Learner && e.ID != 0 {
			out = append(out, e)
		}
	}
	slices.SortStableFunc(out, func(a, b *Member) int {
		switch {
		case a.leads() == b.leads():
			return 0
		case a.leads():
			return 1
		}
		return -1
	})
	return out
}

// noQuorumError returns the error of an action that needs a quorum while q has none.
func noQuorumError(action string, q *Members) error {
	return exit.New(exit.Quorum, action+": "+q.describeLoss(), q.lostRemedy())
}

// describeLoss returns a message that says how many voters answer, and how many a quorum needs.
func (q *Members) describeLoss() string {
	is := q.majority()
	_, answering := q.unreachableVoters()
	return fmt.Sprintf("etcd has lost its quorum: %d of %d members answer, and %d must", answering, is.Voters, is.Quorum)
}

// lostRemedy returns what the user should do about a lost quorum.
func (q *Members) lostRemedy() string {
	silent, answering := q.unreachableVoters()
	missing := q.majority().Quorum - answering
	who := strings.Join(silent, ", ")
	switch {
	case missing <= 0:
		return "enough of them answer, and they find no leader: see whether they reach each other at port 2380, " +
			"and ask again in a minute"
	case missing < len(silent):
		who = fmt.Sprintf("%d of %s", missing, who)
	}
	return "bring back " + who +
		": etcd goes on by itself then, and nothing is lost. Only if that cannot be: " +
		"slipway etcd snapshot keeps what a member that is left holds"
}

// unreachableVoters names the voters that do not answer, and counts those that do.
func (q *Members) unreachableVoters() (names []string, answering int) {
	for _, e := range q.All {
		switch {
		case e.Learner || e.ID == 0 && q.from != nil:
		case e.answers():
			answering++
		default:
			names = append(names, e.name())
		}
	}
	return names, answering
}

// requireQuorum returns an error if there is no quorum for the action.
func (q *Members) requireQuorum(act string) error {
	if q.hasQuorum() {
		return nil
	}
	return noQuorumError(act, q)
}

// find returns the member with that name or ID. The name may be its own or that of its node.
func (q *Members) find(nameOrID string) (*Member, error) {
	var names []string
	for _, e := range q.All {
		if e.ID == 0 {
			continue
		}
		if nameOrID == e.name() || nameOrID == e.Name ||
			strings.EqualFold(strings.TrimPrefix(nameOrID, "0x"), fmt.Sprintf("%x", e.ID)) {
			return e, nil
		}
		names = append(names, fmt.Sprintf("%s (%x)", e.name(), e.ID))
	}
	return nil, exit.Errorf(exit.Input, "%s: no such member: there are %s", nameOrID, strings.Join(names, ", "))
}
