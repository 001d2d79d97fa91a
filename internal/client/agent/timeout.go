package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/slipway/slipway/internal/client/host"
)

// run runs c, and fails with a [host.UnreachableError] if c neither reads nor writes for [Agent.IdleTimeout]. On a machine
// with a dead disk, sshd still answers while everything else hangs.
func (a *Agent) run(ctx context.Context, c host.Command) error {
	if a.IdleTimeout == 0 {
		return a.Host.Run(ctx, c)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	hung := &host.UnreachableError{
		Host: a.Host.String(), Phase: host.PhaseCommand, Err: fmt.Errorf("no progress for %s", a.IdleTimeout),
	}
	w := watchdog{time.AfterFunc(a.IdleTimeout, func() { cancel(hung) }), a.IdleTimeout}
	defer w.Stop()
	if c.Stdin != nil {
		c.Stdin = io.TeeReader(c.Stdin, w)
	}
	c.Stdout = io.MultiWriter(w, cmp.Or(c.Stdout, io.Discard))
	err := a.Host.Run(ctx, c)
	if err != nil && errors.Is(context.Cause(ctx), hung) {
		return hung
	}
	return err
}

// watchdog restarts its timer at each write.
type watchdog struct {
	*time.Timer
	timeout time.Duration
}

func (w watchdog) Write(p []byte) (int, error) {
	w.Reset(w.timeout)
	return len(p), nil
}
