package repair

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/klog/v2"
)

// A process may restart restartBurst times at once, and then once in each restartPeriod. Each start lists objects in
// the API, so a fault that no start repairs must not cause a tight loop on every node.
const (
	restartBurst  = 20
	restartPeriod = 15 * time.Second
	// refilledVariable tells the next run from which time on it has the whole burst again.
	refilledVariable = "SLIPWAY_RESTARTS_REFILLED"
)

// Restart logs why, and replaces the process with a new run of the same command. The process keeps its ID, so the
// kubelet counts no restart. After many restarts, it first waits for up to restartPeriod. Restart returns only if it
// fails, or if ctx ends.
func Restart(ctx context.Context, why string) error {
	refilled, _ := time.Parse(time.RFC3339Nano, os.Getenv(refilledVariable)) // zero in the first run
	delay, refilled := reserveRestart(refilled, time.Now())
	klog.Warningf("starting again in %s: %s", delay.Round(time.Second), why)
	klog.Flush()
	select {
	case <-ctx.Done():
	case <-time.After(delay):
	}
	if ctx.Err() != nil { // the new run would not know that it was asked to stop
		return ctx.Err()
	}
	if err := os.Setenv(refilledVariable, refilled.Format(time.RFC3339Nano)); err != nil {
		return err
	}
	program := os.Args[0] // the process gets its name from this path
	if !filepath.IsAbs(program) {
		program = "/proc/self/exe"
	}
	return fmt.Errorf("start %s again: %w", program, syscall.Exec(program, os.Args, os.Environ()))
}

// reserveRestart takes one restart from a token bucket that is full at refilled. It returns how long that restart must
// wait, and when the bucket is full after it.
func reserveRestart(refilled, now time.Time) (delay time.Duration, next time.Time) {
	const capacity = restartBurst * restartPeriod
	used := min(max(refilled.Sub(now), 0), capacity) + restartPeriod // the clock may have been set back
	return max(used-capacity, 0), now.Add(used)
}
