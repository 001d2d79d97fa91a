package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/etcd"
)

// QuorumLostError reports that etcd has lost its quorum permanently: too few voters can start again.
type QuorumLostError struct {
	File  string   // path of the cluster file, for the remedy
	Left  []string // names of the voters that can start
	Gone  []string // the lost voters, each as its name and the reason
	Total int      // number of voters
}

func (e *QuorumLostError) Error() string {
	return fmt.Sprintf("etcd has lost its quorum: of %d voters %s; with %s alone nothing can be decided", e.Total,
		strings.Join(e.Gone, ", "), fleet.JoinWithAnd(e.Left))
}

// ExitCode returns [exit.Quorum].
func (*QuorumLostError) ExitCode() int { return exit.Quorum }

// Remedy returns what the user should do next.
func (e *QuorumLostError) Remedy() string {
	return "if a machine that is away can come back with its disk, bring it back: nothing else is needed. " +
		"If they are gone for good, slipway etcd recover -f " + e.File + " makes a cluster of what is left"
}

// ElectionTimeout is how long members may have no leader before quorum counts as lost. An election takes a second or
// two.
const ElectionTimeout = 10 * time.Second

// GuardQuorum returns a [*QuorumLostError] if etcd has lost its quorum permanently: too few voters have a reachable machine and
// data that they can start from. A voter that is only stopped does not count as lost. Guard retries until timeout,
// because an election may be in progress. givenUp names the members that the user has declared lost.
func GuardQuorum(ctx context.Context, f *fleet.Fleet, timeout time.Duration, givenUp ...string) error {
	unusable := func(ctx context.Context, m *fleet.Machine) (string, error) {
		return ExplainUnusable(ctx, f, m, givenUp)
	}
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		err := CheckQuorum(ctx, f, unusable)
		if lost := new(QuorumLostError); !errors.As(err, &lost) {
			return err
		}
		select {
		case <-within.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}

// CheckQuorum checks the quorum once, and returns a [*QuorumLostError] if etcd has no leader and no majority of its voters can
// start. It returns nil if no member answers. It calls unusable for each reachable voter; unusable returns why that
// member cannot start, or "".
func CheckQuorum(
	ctx context.Context, f *fleet.Fleet, unusable func(context.Context, *fleet.Machine) (why string, err error),
) error {
	machines := f.AllControlPlanes()
	members, err := findLeaderlessMembers(ctx, f, machines)
	if members == nil || err != nil {
		return err
	}
	lost := &QuorumLostError{File: f.Cluster.File}
	for _, member := range members {
		if member.Learner {
			continue
		}
		lost.Total++
		// The name comes first, because the machine may have a new address.
		at := slices.IndexFunc(machines, func(m *fleet.Machine) bool { return m.Node.Name == member.Name })
		if at < 0 {
			at = slices.IndexFunc(machines, func(m *fleet.Machine) bool {
				return components.PeerURL(m.Node) == member.Peer
			})
		}
		name := member.Name
		switch {
		case at < 0:
			lost.Gone = append(lost.Gone, name+" is not known here")
		case machines[at].Host == nil:
			lost.Gone = append(lost.Gone, machines[at].Node.Name+" does not answer")
		default:
			why, err := unusable(ctx, machines[at])
			if err != nil {
				return fleet.NodeError(machines[at].Node.Name, err)
			}
			if why != "" {
				lost.Gone = append(lost.Gone, machines[at].Node.Name+" "+why)
			} else {
				lost.Left = append(lost.Left, machines[at].Node.Name)
			}
		}
	}
	if len(lost.Left) > lost.Total/2 {
		return nil
	}
	return lost
}

// findLeaderlessMembers returns the members of a cluster that has no leader now, as one of them knows it. There are
// none if a leader exists, if no member answers, or if the cluster never had a quorum: then no member has published its
// client URL yet.
func findLeaderlessMembers(
	ctx context.Context, f *fleet.Fleet, machines []*fleet.Machine,
) (members []etcd.Member, err error) {
	for _, m := range machines {
		if m.Host == nil {
			continue
		}
		known, leader, err := AskMember(ctx, f, m)
		switch {
		case err != nil: // no member runs on m
		case leader:
			return nil, nil
		case slices.ContainsFunc(known, func(o etcd.Member) bool { return o.Client != "" }):
			members = known
		}
	}
	return members, nil
}

// AskMember asks m's member for the members that it knows, and whether it knows a leader. A member that started without
// quorum answers only its peers, so it is asked as a peer.
func AskMember(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) (members []etcd.Member, leader bool, err error) {
	client, err := m.Etcd()
	if err != nil {
		return nil, false, err
	}
	s, err := client.Status(ctx)
	if err == nil {
		members, err = client.KnownMembers(ctx)
		return members, s.Leader != 0, errors.Join(err, client.Close())
	}
	a := m.EtcdAccess()
	a.Endpoint = components.PeerURL(m.Node)
	members, peerErr := etcd.MembersFromPeer(ctx, a)
	if peerErr != nil {
		return nil, false, errors.Join(err, peerErr, client.Close())
	}
	return members, false, client.Close()
}

// ExplainUnreached takes err, an error about unreachable machines, and checks whether etcd has lost its quorum. If so,
// it returns a [*QuorumLostError] joined with err; otherwise only err. It may wait for [ElectionTimeout].
func ExplainUnreached(ctx context.Context, f *fleet.Fleet, err error) error {
	if f.Certs == nil || fleet.IsForeign(err) {
		return err
	}
	var lost *QuorumLostError
	found := f.RunStage("quorum", func(event.Sink) error {
		if err := fleet.ReachFormer(ctx, f); err != nil {
			return nil // the quorum is unknown, so there is nothing to add
		}
		err := GuardQuorum(ctx, f, ElectionTimeout)
		if errors.As(err, &lost) {
			return err
		}
		return nil
	})
	return errors.Join(found, err)
}
