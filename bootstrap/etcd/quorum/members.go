// Package quorum is the view of etcd's members that all commands share. It says whether etcd has a quorum, whether it can
// spare a member, and whether the quorum is lost for good.
package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// Member is an etcd member with a client for it and its last known state. A declared control plane that is not a member
// has the ID 0.
type Member struct {
	etcd.Member
	Machine *reach.Machine // the declared machine at the member's address; nil if there is none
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

// Close closes the clients of all members. [reach.Reach.Disconnect] does that, too.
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
	return exit.New(exit.Quorum, action+": "+q.DescribeLoss(), q.LostRemedy("`slipway doctor` says how the cluster comes back"))
}

// DescribeLoss returns a message that says how many voters answer, and how many a quorum needs.
func (q *Members) DescribeLoss() string {
	is := q.Majority()
	_, answering := q.UnreachableVoters()
	return fmt.Sprintf("etcd has lost its quorum: %d of %d members answer, and %d must", answering, is.Voters, is.Quorum)
}

// LostRemedy returns what the user should do about a lost quorum. otherwise is the remedy if the members cannot come back.
func (q *Members) LostRemedy(otherwise string) string {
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
		": etcd goes on by itself then, and nothing is lost. Only if that cannot be: " + otherwise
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

// MemberNodes returns a control plane node for each member, with the address from its peer URL. A member that has
// never started is named by its address. It fails if a URL has no IP address.
func MemberNodes(members []etcd.Member) (out []config.Node, err error) {
	for _, v := range members {
		address, err := peerAddress(v.Peer)
		if err != nil {
			return nil, fmt.Errorf("member %s: %w", v.Name, err)
		}
		name := cmp.Or(sanitize.Line(v.Name), address.String())
		out = append(out, config.Node{Name: name, Role: config.ControlPlane, Address: address})
	}
	return out, nil
}

// peerAddress returns the address in the peer URL of an etcd member.
func peerAddress(peer string) (netip.Addr, error) {
	u, err := url.Parse(peer)
	if err != nil {
		return netip.Addr{}, err
	}
	at, err := netip.ParseAddrPort(u.Host)
	return at.Addr(), err
}

// MemberAddress returns the IP address in the etcd peer certificate of the named node.
func MemberAddress(certs *pki.Set, name string) (netip.Addr, error) {
	address, err := certs.NodeLeaves(name)[pki.EtcdPeer].Address()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("find out this machine's address among the nodes: %w", err)
	}
	return address, nil
}

// MemberNode returns a control plane node with that name and the address from the peer URL. It returns false if the
// name is empty or the URL has no IP address.
func MemberNode(name, peer string) (config.Node, bool) {
	address, err := peerAddress(peer)
	return config.Node{Name: name, Role: config.ControlPlane, Address: address}, err == nil && name != ""
}

// FindMember returns the member whose peer URL is that of n, and whether there is one.
func FindMember(members []etcd.Member, n config.Node) (etcd.Member, bool) {
	i := slices.IndexFunc(members, func(m etcd.Member) bool { return m.Peer == components.PeerURL(n) })
	if i < 0 {
		return etcd.Member{}, false
	}
	return members[i], true
}

// Absence is how a member is away.
type Absence int

const (
	// Restart is an absence that has to happen at some time. With fewer than three voters, etcd pauses for it.
	Restart Absence = iota
	// Downtime is an absence during which etcd must serve.
	Downtime
	// Removal ends the membership, so the quorum is that of the other voters.
	Removal
)

// NeededError says that etcd cannot spare a member.
type NeededError struct {
	Name    string
	After   status.Majority // without the member
	Down    []string        // names of the other voters that are not healthy
	reasons error
}

func (e *NeededError) Error() string {
	text := fmt.Sprintf("etcd would lose its quorum without %s: it needs %d of %d voters, and %d would be healthy",
		e.Name, e.After.Quorum, e.After.Voters, e.After.Voting)
	if e.reasons == nil {
		return text
	}
	return text + "; no vote from " + e.reasons.Error()
}

// CheckSpare observes the members, and calls [Members.CheckSpare] for the one on n.
func CheckSpare(ctx context.Context, via *reach.Reach, n config.Node, a Absence) error {
	q, err := Observe(ctx, via)
	if err != nil {
		return err
	}
	defer q.Close()
	return q.CheckSpare(q.On(n), a)
}

// On returns the member whose peer URL is that of n, or nil.
func (q *Members) On(n config.Node) *Member {
	if i := slices.IndexFunc(q.All, func(e *Member) bool { return e.Peer == components.PeerURL(n) }); i >= 0 {
		return q.All[i]
	}
	return nil
}

// CheckSpare returns a [*NeededError] unless etcd keeps its quorum while e is away. e may be nil for a machine without a
// member. This is the only rule for that question.
func (q *Members) CheckSpare(e *Member, a Absence) error {
	if e == nil || !q.votes(e) {
		return nil
	}
	after := q.Without(e, a)
	if after.HasQuorum() || a == Restart && after.Voters < 3 {
		return nil
	}
	needed := &NeededError{Name: e.NodeName(), After: after}
	for _, other := range q.All {
		if other != e && q.votes(other) && !other.Healthy() {
			needed.Down = append(needed.Down, other.NodeName())
			needed.reasons = errors.Join(needed.reasons, fmt.Errorf("%s: %w", other.NodeName(), other.Err))
		}
	}
	return needed
}

// Without counts the voters and the healthy ones while e is away.
func (q *Members) Without(e *Member, a Absence) status.Majority {
	now := q.Majority()
	if !q.votes(e) {
		return now
	}
	if e.Healthy() {
		now.Voting--
	}
	if a == Removal {
		now.Voters--
	}
	return status.NewMajority(now.Voters, now.Voting)
}

// votes reports whether e counts for the quorum. If no member has given a list, every declared control plane does.
func (q *Members) votes(e *Member) bool { return !e.Learner && (e.ID != 0 || q.From == nil) }
