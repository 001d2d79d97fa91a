package host

import (
	"context"
	"time"
)

// confirmTimeout is how long an SSH agent may take to sign. It may wait for a touch or a confirmation.
const confirmTimeout = time.Minute

// loginClock limits the time for which a server may keep a login waiting. The operator's time does not count.
type loginClock struct {
	limit     context.Context // ends when the time is up
	cancel    context.CancelFunc
	timer     *time.Timer
	timeout   time.Duration
	suspended time.Duration // in all
}

func newLoginClock(ctx context.Context, timeout time.Duration) *loginClock {
	limit, cancel := context.WithCancel(ctx)
	return &loginClock{limit: limit, cancel: cancel, timer: time.AfterFunc(timeout, cancel), timeout: timeout}
}

func (c *loginClock) allow(d time.Duration) { c.timer.Reset(d) }

func (c *loginClock) restart() { c.allow(c.timeout) }

func (c *loginClock) suspend() (resume func()) {
	c.timer.Stop()
	since := time.Now()
	return func() {
		c.suspended += time.Since(since)
		c.restart()
	}
}

func (c *loginClock) stop() {
	c.timer.Stop()
	c.cancel()
}
