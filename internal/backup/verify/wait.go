package verify

import (
	"context"
	"fmt"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// startTimeout limits how long a server may take to start. A large database on a busy machine needs minutes.
const startTimeout = 5 * time.Minute

// await waits until test passes. It fails early if the program exits.
func (r *run) await(ctx context.Context, p *program, what string, test func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout,
		fmt.Errorf("%s did not serve within %s", p.name, startTimeout))
	defer cancel()
	go func() {
		defer exit.OnPanic()
		select {
		case <-p.ended:
			cancel()
		case <-ctx.Done():
		}
	}()
	err := wait.Wait(ctx, r.Sink, wait.Condition{Name: what, Test: test})
	if err == nil {
		return nil
	}
	if ended := p.alive(); ended != nil {
		return ended
	}
	return fmt.Errorf("%w; the last that %s said: %s", err, p.name, p.lastLogLine())
}
