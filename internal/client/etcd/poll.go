package etcd

import (
	"context"
	"fmt"
	"time"
)

// pollTimeout limits one read of [Client.Poll]. It is short, because the caller connects again sooner than gRPC would.
const pollTimeout = 2 * time.Second

// Poll reads key with quorum, and passes its value to use, with a pause between the reads. The value is nil if the key
// does not exist. Poll returns when ctx ends, a read fails, or use returns an error. Unlike a watch, it notices a
// member that is cut off or was restored.
func (c *Client) Poll(ctx context.Context, key string, pause time.Duration, use func(value []byte) error) error {
	if err := c.checkListening(ctx); err != nil {
		return err
	}
	for {
		within, cancel := context.WithTimeout(ctx, pollTimeout)
		got, err := c.api.Get(within, key)
		cancel()
		if err != nil {
			return fmt.Errorf("etcd %s: read %s: %w", c.endpoint, key, err)
		}
		var value []byte
		if len(got.Kvs) > 0 {
			value = got.Kvs[0].Value
		}
		if err := use(value); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pause):
		}
	}
}
