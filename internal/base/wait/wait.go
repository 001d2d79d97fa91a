// Package wait polls named conditions until they hold. It reports what is still missing, both while it waits and when
// time runs out.
package wait

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
)

// Condition is something that must become true, such as "etcd has 3 healthy voters".
type Condition struct {
	Name string
	Node string                      // the node that the condition is about; "" for the cluster
	Test func(context.Context) error // nil when it holds; the error says what is missing
	// Hopeless returns an error once Test can never pass, which ends the wait. The function may be nil.
	Hopeless func() error
}

const (
	interval     = 200 * time.Millisecond // shortest pause between tests; a slow test pauses as long as it took
	lateInterval = time.Second            // a long wait pauses for a twentieth of its time so far, up to this
	maxInterval  = 5 * time.Second        // longest pause between tests
	reportEvery  = 3 * time.Second        // how often a Waiting event is emitted
)

// Wait polls all conditions in parallel until each has held once or is hopeless, or ctx ends. It emits Waiting and Done events to
// sink. The error names every condition that did not hold, with the error of its last test.
func Wait(ctx context.Context, sink event.Sink, conditions ...Condition) error {
	var g errgroup.Group
	failures := make([]error, len(conditions))
	for i, c := range conditions {
		g.Go(func() error {
			defer exit.OnPanic()
			failures[i] = c.wait(ctx, sink)
			return nil
		})
	}
	if err := g.Wait(); err != nil {
		return err
	}
	return errors.Join(failures...)
}

func (c Condition) wait(ctx context.Context, sink event.Sink) error {
	var last error
	var took time.Duration
	began, told := time.Now(), time.Now()
	pace := wait.DelayFunc(func() time.Duration {
		return min(max(took, interval, min(time.Since(began)/20, lateInterval)), maxInterval)
	})
	err := pace.Until(ctx, true, true, func(ctx context.Context) (bool, error) {
		asked := time.Now()
		err := c.Test(ctx)
		took = time.Since(asked)
		if err == nil {
			return true, nil
		}
		if ctx.Err() == nil || last == nil { // a test cut off by the deadline says less than the one before
			last = err
		}
		if c.Hopeless != nil {
			if why := c.Hopeless(); why != nil {
				last = why
				return false, why
			}
		}
		if time.Since(told) > reportEvery {
			told = time.Now()
			sink.Emit(event.Event{Kind: event.Waiting, Minor: true, Node: c.Node, Subject: c.Name, Message: err.Error()})
		}
		return false, nil
	})
	if err == nil {
		sink.Emit(event.Event{Kind: event.Done, Node: c.Node, Subject: c.Name})
		return nil
	}
	if last == nil {
		last = err
	}
	return fmt.Errorf("still waiting for %q: %w", c.Name, last)
}

// Sleep waits for d. It returns the cause of ctx if that ends first.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}

// All calls the functions in parallel, waits for all of them, and returns the first error in the order of the arguments.
func All(ctx context.Context, do ...func(context.Context) error) error {
	failures := make([]error, len(do))
	var all sync.WaitGroup
	for i, one := range do {
		all.Go(func() {
			defer exit.OnPanic()
			failures[i] = one(ctx)
		})
	}
	all.Wait()
	return cmp.Or(failures...)
}

// Once is like [sync.OnceValues]. Its callers wait on a channel, so that virtual time passes while do runs: see
// [testing/synctest].
func Once[T any](do func() (T, error)) func() (T, error) {
	var started atomic.Bool
	var value T
	var err error
	done := make(chan struct{})
	return func() (T, error) {
		if started.CompareAndSwap(false, true) {
			value, err = do()
			close(done)
		}
		<-done
		return value, err
	}
}

// Start calls do in the background. The function that it returns waits for the result. The caller must call it, once.
func Start[T any](do func() T) (wait func() T) {
	result := make(chan T, 1)
	go func() {
		defer exit.OnPanic()
		result <- do()
	}()
	return func() T { return <-result }
}

// outageTime is how long a test must keep failing before it counts as an outage. One failure may be an election or
// a busy machine.
const outageTime = 10 * time.Second

// ConfirmOutage repeats test until it passes, and then returns nil. It returns the last error if test fails for ten
// seconds. Use it wherever a failure leads to a less careful path.
func ConfirmOutage(ctx context.Context, test func(context.Context) error) error {
	for end := time.Now().Add(outageTime); ; {
		err := test(ctx)
		if err == nil || time.Now().After(end) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(time.Second):
		}
	}
}
