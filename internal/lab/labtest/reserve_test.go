package labtest

import (
	"sync/atomic"
	"testing"
)

// waiter reports when its test logs that it waits.
type waiter struct {
	testing.TB
	waits chan struct{}
}

func (w waiter) Logf(string, ...any) { close(w.waits) }

func TestReserveWaitsForTheOtherTest(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	second, reserved := waiter{t, make(chan struct{})}, make(chan struct{})
	var firstHasEnded atomic.Bool
	t.Run("first", func(first *testing.T) {
		Reserve(first, "a", "shared")
		go func() {
			defer close(reserved)
			Reserve(second, "b", "shared")
			if !firstHasEnded.Load() {
				t.Error("two tests have the name")
			}
		}()
		select {
		case <-second.waits:
		case <-reserved:
		}
		firstHasEnded.Store(true)
	})
	<-reserved
}
