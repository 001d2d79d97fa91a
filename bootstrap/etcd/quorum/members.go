// Package quorum is the view of etcd's members that all commands share. It says whether etcd has a quorum, whether it can
// spare a member, and whether the quorum is lost for good.
package quorum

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
	Seen    etcd.Status    // zero unless it answers
	Err     error          // why it is not healthy
}

// NodeName returns the name of the member's node, or else its own name or URL.
func (e *Member) NodeName() string {
	if e.Machine != nil {
		return e.Machine.Node.Name
	}
	return cmp.Or(e.Name, e.Peer)
}

// Answers reports whether the member has given its status.
func (e *Member) Answers() bool { return e.Seen.ID != 0 }

// Healthy reports whether a voter serves reads that need a quorum, or a learner follows a leader.
func (e *Member) Healthy() bool { return e.Err == nil }

// Leads reports whether the member says that it is the leader.
func (e *Member) Leads() bool { return e.Answers() && e.Seen.Leader == e.Seen.ID }

// Members are all members of etcd, with the state in which they were found.
type Members struct {
	All  []*Member
	From *Member // the member that the list comes from; nil if none answers and All holds the declared nodes
}

// Close closes the clients of all members. [fleet.Fleet.Disconnect] does that, too.
func (q *Members) Close() {
	for _, e := range q.All {
		if e.Conn != nil {
			_ = e.Conn.Close() // every request has had its answer
		}
	}
}

// Of returns the members of a list that is known already. why returns why a member is not healthy, or nil.
func Of(list []etcd.Member, why func(etcd.Member) error) *Members {
	q := new(Members)
	for _, entry := range list {
		q.All = append(q.All, &Member{Member: entry, Err: why(entry)})
	}
	return q
}

// Majority counts the voters and the healthy ones.
func (q *Members) Majority() status.Majority {
	voters, healthy := 0, 0
	for _, e := range q.All {
		if !q.votes(e) {
			continue
		}
		voters++
		if e.Healthy() {
			healthy++
		}
	}
	return status.NewMajority(voters, healthy)
}

// HasQuorum reports whether a majority of the voters is healthy.
func (q *Members) HasQuorum() bool { return q.Majority().HasQuorum() }

// Leader returns the healthy member that reports itself as the leader, or nil.
func (q *Members) Leader() *Member {
	for _, e := range q.All {
		if e.Healthy() && e.Leads() {
			return e
		}
	}
	return nil
}

// HealthyVoters returns the healthy voters, the leader last.
func (q *Members) HealthyVoters() (out []*Member) {
	for _, e := range q.All {
		if e.Healthy() && !e.Learner && e.ID != 0 {
			out = append(out, e)
		}
	}
	slices.SortStableFunc(out, func(a, b *Member) int {
		switch {
		case a.Leads() == b.Leads():
			return 0
		case a.Leads():
			return 1
		}
		return -1
	})
	return out
}

// NoQuorumError returns the error of an action that needs a quorum while q has none.
func (q *Members) NoQuorumError(action string) error {
	return exit.New(exit.Quorum, action+": "+q.DescribeLoss(), q.LostRemedy())
}

// DescribeLoss returns a message that says how many voters answer, and how many a quorum needs.
func (q *Members) DescribeLoss() string {
	is := q.Majority()
	_, answering := q.UnreachableVoters()
	return fmt.Sprintf("etcd has lost its quorum: %d of %d members answer, and %d must", answering, is.Voters, is.Quorum)
}

// LostRemedy returns what the user should do about a lost quorum.
func (q *Members) LostRemedy() string {
	silent, answering := q.UnreachableVoters()
	missing := q.Majority().Quorum - answering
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

// UnreachableVoters names the voters that do not answer, and counts those that do.
func (q *Members) UnreachableVoters() (names []string, answering int) {
	for _, e := range q.All {
		switch {
		case !q.votes(e):
		case e.Answers():
			answering++
		default:
			names = append(names, e.NodeName())
		}
	}
	return names, answering
}

// RequireQuorum returns an error if there is no quorum for the action.
func (q *Members) RequireQuorum(act string) error {
	if q.HasQuorum() {
		return nil
	}
	return q.NoQuorumError(act)
}

// Find returns the member with that name or ID. The name may be its own or that of its node.
func (q *Members) Find(nameOrID string) (*Member, error) {
	var names []string
	for _, e := range q.All {
		if e.ID == 0 {
			continue
		}
		if nameOrID == e.NodeName() || nameOrID == e.Name ||
			strings.EqualFold(strings.TrimPrefix(nameOrID, "0x"), fmt.Sprintf("%x", e.ID)) {
			return e, nil
		}
		names = append(names, fmt.Sprintf("%s (%x)", e.NodeName(), e.ID))
	}
	return nil, exit.Errorf(exit.Input, "%s: no such member: there are %s", nameOrID, strings.Join(names, ", "))
}
