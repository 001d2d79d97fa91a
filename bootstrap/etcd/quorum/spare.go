package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
)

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
func CheckSpare(ctx context.Context, f *fleet.Fleet, n config.Node, a Absence) error {
	q, err := Observe(ctx, f)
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
