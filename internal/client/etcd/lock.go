package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"
)

// lockTTL is how long the lock stays taken after its holder has died.
const lockTTL = 30 * time.Second

// errLockLost cancels the work of a holder that could not renew its lease.
var errLockLost = errors.New("etcd took the turn back: it was not heard from in time")

// errTooLong cancels work that has exceeded [LockTimeouts.Work].
var errTooLong = errors.New("it took longer than a turn may")

// LockTimeouts holds the time limits of [Client.WithLock]. Wait limits the wait for the lock. Work limits the work under the
// lock: then its context is canceled. If the work still runs Grace later, the lock is released anyway.
type LockTimeouts struct{ Wait, Work, Grace time.Duration }

// WithLock calls work while it holds the distributed lock named key. Waiters get the lock in order of arrival, and a holder
// that dies loses it within 30 seconds. The context of work is canceled when the lock is lost or p.Work is over. It
// needs quorum.
func (c *Client) WithLock(ctx context.Context, key string, p LockTimeouts, work func(context.Context) error) (err error) {
	if err := c.CheckHealthy(ctx); err != nil {
		return err
	}
	asked, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lease, err := c.api.Grant(asked, int64(lockTTL.Seconds()))
	if err != nil {
		return fmt.Errorf("etcd %s: ask for a turn: %w", c.endpoint, err)
	}
	session, err := concurrency.NewSession(c.api, concurrency.WithTTL(int(lockTTL.Seconds())),
		concurrency.WithLease(lease.ID))
	if err == nil && session == nil {
		err = errors.New("the lease is not kept alive")
	}
	if err != nil {
		return fmt.Errorf("etcd %s: ask for a turn: %w", c.endpoint, err)
	}
	defer func() { _ = session.Close() }() // at the latest the lease ends by itself
	if err := c.acquire(ctx, concurrency.NewMutex(session, key), p.Wait); err != nil {
		return err
	}
	held, lose := context.WithCancelCause(ctx)
	defer lose(nil)
	stop := context.AfterFunc(session.Ctx(), func() { lose(errLockLost) })
	defer stop()
	release := time.AfterFunc(p.Work+p.Grace, func() { _ = session.Close() })
	defer release.Stop()
	timed, end := context.WithTimeoutCause(held, p.Work, fmt.Errorf("%w, %s", errTooLong, p.Work))
	defer end()
	if err := work(timed); err != nil {
		if cause := context.Cause(timed); errors.Is(cause, errLockLost) || errors.Is(cause, errTooLong) {
			return errors.Join(cause, err)
		}
		return err
	}
	return nil
}

// acquire waits for the lock, for at most wait.
func (c *Client) acquire(ctx context.Context, turn *concurrency.Mutex, wait time.Duration) error {
	ctx, cancel := context.WithTimeoutCause(ctx, wait, fmt.Errorf("who had it before did not end within %s", wait))
	defer cancel()
	err := turn.Lock(ctx)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("etcd %s: wait for a turn: %w", c.endpoint, err)
	}
	return nil
}
