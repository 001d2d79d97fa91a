package kube

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/klog/v2"
)

// A lock expires this long after its holder has died. A holder loses it if no API server takes a renewal within lockRenew.
const (
	lockExpires = time.Minute
	lockRenew   = 45 * time.Second
	lockRetry   = 2 * time.Second
)

// Lock is the right to change the cluster: a Lease in kube-system. It has one holder at a time. A holder that died gets its own lease back at
// once. Others get it after nobody has renewed it for lockExpires, although an API server answers.
type Lock struct {
	Lease   string
	Holder  string
	Servers []*Client               // any of which will do
	Note    func() string           // what the holder does; it is kept with the lease, for the others. Or nil
	Full    func()                  // told when etcd is full, so that nobody can get the lock. Or nil
	Taken   func(other Taken) error // told of another that has it, and again once that is known to live, or ends. An error gives up
}

// Taken is a lock that somebody holds.
type Taken struct {
	Holder string
	Since  time.Time
	Note   string
	Lives  bool // it was renewed since it was first seen
	Ended  bool // it was given back since
}

// Take runs do while Holder, and nobody else, holds the lock, and then releases it. The ctx of do ends when the lock is lost.
func (t Lock) Take(ctx context.Context, do func(context.Context) error) error {
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	var begun atomic.Bool // by do, or by this function, which then does without
	var gaveUp atomic.Bool
	giveUp := func(err error) {
		gaveUp.Store(true)
		end(err)
	}
	result := make(chan error, 1)
	elector, err := leaderelection.NewLeaderElector(leaderelection.LeaderElectionConfig{
		Name: t.Lease,
		Lock: &resourcelock.LeaseLock{
			LeaseMeta: metav1.ObjectMeta{Name: t.Lease, Namespace: metav1.NamespaceSystem},
			Client:    &leases{lock: t, giveUp: giveUp, atWork: func() bool { return ctx.Err() == nil }}, LockConfig: resourcelock.ResourceLockConfig{Identity: t.Holder},
		},
		LeaseDuration: lockExpires, RenewDeadline: lockRenew, RetryPeriod: lockRetry, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				if begun.CompareAndSwap(false, true) {
					result <- do(ctx)
					end(nil)
				}
			},
			OnStoppedLeading: func() {},
		},
	})
	if err != nil {
		return fmt.Errorf("lease %s: %w", t.Lease, err)
	}
	// Its log is for controllers; what people want to know comes through Taken.
	elector.Run(klog.NewContext(ctx, logr.Discard()))
	var cause error
	if cause = context.Cause(ctx); cause == nil {
		cause = errLockLost
	}
	if begun.CompareAndSwap(false, true) {
		return cause
	}
	err = <-result
	switch {
	case gaveUp.Load():
		return cause
	case err != nil && errors.Is(cause, errLockLost):
		return fmt.Errorf("%w (lease %s): %w", errLockLost, t.Lease, err)
	}
	return err
}

var errLockLost = errors.New("the turn to change the cluster was lost, since no API server took its renewal")

// Keep holds the lock until ctx ends, also after times in which no API server answered, as when the only one is changed. It calls had
// each time that it gets it. An error is that of Taken: somebody else has it.
func (t Lock) Keep(ctx context.Context, had func()) error {
	for {
		err := t.Take(ctx, func(ctx context.Context) error {
			had()
			<-ctx.Done()
			return nil
		})
		if ctx.Err() != nil {
			return nil
		}
		if err != nil && !errors.Is(err, errLockLost) {
			return err
		}
	}
}
