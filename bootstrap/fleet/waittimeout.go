package fleet

import (
	"cmp"
	"context"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// DefaultTimeout limits each wait for a condition, unless --timeout is given.
const DefaultTimeout = 5 * time.Minute

// WaitTimeout returns the limit of one wait for a condition: f.Timeout, or else [DefaultTimeout].
func (f *Fleet) WaitTimeout() time.Duration { return cmp.Or(f.Timeout, DefaultTimeout) }

// WithTimeout returns a context that ends after [Fleet.WaitTimeout].
func (f *Fleet) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, f.WaitTimeout())
}

// WithTimeoutAfter returns a context that ends [Fleet.WaitTimeout] after since is closed. Its cause is then
// [context.DeadlineExceeded].
func WithTimeoutAfter(ctx context.Context, f *Fleet, since <-chan struct{}) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		defer exit.OnPanic()
		select {
		case <-ctx.Done():
			return
		case <-since:
		}
		timer := time.NewTimer(f.WaitTimeout())
		defer timer.Stop()
		select {
		case <-ctx.Done():
		case <-timer.C:
			cancel(context.DeadlineExceeded)
		}
	}()
	return ctx, func() { cancel(nil) }
}
