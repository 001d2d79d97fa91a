package etcd

import (
	"context"
	"fmt"
)

// MoveLeader transfers the leadership to another voting member. It does nothing if this member is not the leader, or is
// the only voter.
func (c *Client) MoveLeader(ctx context.Context) error {
	s, err := c.Status(ctx)
	if err != nil || s.Leader != s.ID {
		return err
	}
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	for _, m := range members {
		if m.ID != s.ID && !m.Learner && m.Client != "" {
			if _, err := c.api.MoveLeader(ctx, m.ID); err != nil {
				return fmt.Errorf("etcd %s: hand the leadership to %s: %w", c.endpoint, m.Name, err)
			}
			return nil
		}
	}
	return nil
}
