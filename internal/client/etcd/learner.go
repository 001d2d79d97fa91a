package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/slipway/slipway/internal/base/exit"
)

// AddLearner adds a non-voting member with the given peer URL, and returns it and the whole membership. If a member has
// that URL already, it returns that one. It fails if another learner exists.
func (c *Client) AddLearner(ctx context.Context, peer string) (self Member, all []Member, err error) {
	all, err = c.Members(ctx)
	if err != nil {
		return Member{}, nil, err
	}
	var other *Member
	for _, m := range all {
		if m.Peer == peer {
			return m, all, nil
		}
		if m.Learner {
			other = &m
		}
	}
	if other != nil {
		return Member{}, nil, exit.New(exit.Failed, "the member at "+other.Peer+" began to join etcd and did not finish",
			"on that machine, run the join again or slipway reset; "+
				"if it is gone for good, on a control plane: slipway etcd members, then slipway etcd remove ID")
	}
	var added *clientv3.MemberAddResponse
	err = reconfigure(ctx, func(ctx context.Context) (err error) {
		added, err = c.api.MemberAddAsLearner(ctx, []string{peer})
		return err
	})
	if err != nil {
		return Member{}, nil, fmt.Errorf("etcd %s: add a learner at %s: %w", c.endpoint, peer, err)
	}
	all = nil
	for _, m := range added.Members {
		all = append(all, member(m))
	}
	return member(added.Member), all, nil
}

// Promote makes a learner a voting member. It fails until the learner has caught up, so the caller must retry. A member
// that votes already is not an error.
func (c *Client) Promote(ctx context.Context, id uint64) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	_, err := c.api.MemberPromote(ctx, id)
	if err == nil || errors.Is(err, rpctypes.ErrMemberNotLearner) {
		return nil
	}
	return fmt.Errorf("etcd %s: promote learner %x: %w", c.endpoint, id, err)
}

// RemoveMember removes the member with that ID from the cluster. It needs quorum. An unknown member is not an error.
func (c *Client) RemoveMember(ctx context.Context, id uint64) error {
	err := reconfigure(ctx, func(ctx context.Context) error {
		_, err := c.api.MemberRemove(ctx, id)
		return err
	})
	if err != nil && !errors.Is(err, rpctypes.ErrMemberNotFound) {
		return fmt.Errorf("etcd %s: remove member %x: %w", c.endpoint, id, err)
	}
	return nil
}

// reconfigure sends a request that changes the membership. etcd counts a peer as healthy only after it has been
// connected for five seconds, so it refuses a change that closely follows a join or a restart. reconfigure repeats
// such a request for at most requestTimeout, and then returns the refusal.
func reconfigure(ctx context.Context, request func(context.Context) error) error {
	giveUp := time.Now().Add(requestTimeout)
	for {
		within, cancel := context.WithTimeout(ctx, requestTimeout)
		err := request(within)
		cancel()
		if !errors.Is(err, rpctypes.ErrUnhealthy) || time.Now().After(giveUp) {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		case <-time.After(250 * time.Millisecond):
		}
	}
}
