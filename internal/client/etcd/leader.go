package etcd

import (
	"context"
	"errors"
	"fmt"
)

// MoveLeader transfers the leadership to another voting member. It does nothing if this member is not the leader, or is
// the only voter. It tries the others in turn, because etcd would wait for ever for one that is dead.
func (c *Client) MoveLeader(ctx context.Context) error {
	s, err := c.Status(ctx)
	if err != nil || s.Leader != s.ID {
		return err
	}
	members, err := c.Members(ctx)
	if err != nil {
		return err
	}
	var failures []error
	for _, m := range members {
		if m.ID == s.ID || m.Learner || m.Client == "" {
			continue
		}
		attempt, cancel := context.WithTimeout(ctx, requestTimeout)
		_, err := c.api.MoveLeader(attempt, m.ID)
		cancel()
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("etcd %s: hand the leadership to %s: %w", c.endpoint, m.Name, err))
	}
	return errors.Join(failures...)
}
