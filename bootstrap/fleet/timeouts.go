package fleet

import (
	"cmp"
	"context"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// detachPatience is how long volumes are waited for to be detached from a dead machine. Kubernetes detaches
// them by itself later, some minutes after the Node is gone.
const detachPatience = 30 * time.Second

// DefaultTimeout is the longest wait for one condition, unless --timeout says otherwise.
const DefaultTimeout = 5 * time.Minute

// WaitTimeout is the longest wait for one condition.
func (f *Fleet) WaitTimeout() time.Duration { return cmp.Or(f.Timeout, DefaultTimeout) }

// WithTimeout bounds one wait by the run's timeout.
func (f *Fleet) WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, f.WaitTimeout())
}

// WithinAfter bounds one wait by the run's timeout, counted from when since is closed.
func WithinAfter(ctx context.Context, f *Fleet, since <-chan struct{}) (context.Context, context.CancelFunc) {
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
