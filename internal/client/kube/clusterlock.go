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

// The lock expires [lockExpires] after its last renewal. A holder loses it if no API server accepts a renewal within
// lockRenew.
const (
	lockExpires = time.Minute
	lockRenew   = 45 * time.Second
	lockRetry   = 2 * time.Second
)

// Lock is the cluster-wide lock that a command holds while it changes the cluster. It is a Lease in kube-system. The
// same Holder can take it again at once after a crash. Others can take it after a minute in which an API server
// answered and the Lease was not renewed.
type Lock struct {
	Lease   string    // name of the Lease
	Holder  string    // identity of this holder
	Servers []*Client // tried in turn until one answers
	// Note returns what the holder is doing. The text is stored in the Lease for others to see. It may be nil.
	Note func() string
	// Keys authenticate each renewal, and those of other holders: see [LockInfo.Authentic]. It may be nil.
	Keys LockKeys
	// Overrule reports whether the lock is taken although other holds it. It may be nil.
	Overrule func(other LockInfo) bool
	// OnRefused is called when the lock is free or overruled, and several attempts to write the Lease have failed. It may
	// be nil.
	OnRefused func()
	// OnEtcdFull is called when the Lease cannot be written because etcd is out of space. It may be nil.
	OnEtcdFull func()
	// OnHeld is called when another holder is first seen, when it first renews the lock, and when it releases it. If the
	// call returns an error, the wait ends with that error.
	OnHeld func(other LockInfo) error
}

// LockInfo describes the holder of a [Lock].
type LockInfo struct {
	Holder   string
	Since    time.Time // when the holder acquired the lock
	Note     string    // what the holder is doing
	Renewed  bool      // the holder has renewed the lock since it was first seen
	Released bool      // the holder has released the lock since it was first seen
	// Authentic says that a holder of [Lock.Keys] has written the Lease lately. No right in the API is enough for that.
	Authentic bool
}

// LockKeys compute and check MACs with a secret that is not in the API.
type LockKeys interface {
	MAC(purpose string, data []byte) []byte
	CheckMAC(purpose string, data, sum []byte) bool
}

// Run waits for the lock, calls do while it holds it, and then releases it. The context of do is canceled if the lock
// is lost.
func (t Lock) Run(ctx context.Context, do func(context.Context) error) error {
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
			LeaseMeta:  metav1.ObjectMeta{Name: t.Lease, Namespace: metav1.NamespaceSystem},
			Client:     &leaseClient{lock: t, giveUp: giveUp, atWork: func() bool { return ctx.Err() == nil }},
			LockConfig: resourcelock.ResourceLockConfig{Identity: t.Holder},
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

// Hold holds the lock until ctx is canceled, and then returns nil. It takes the lock again whenever it is lost, such as
// while the only API server restarts, and calls acquired each time. It returns the error of [Lock.OnHeld] if that ends
// the wait.
func (t Lock) Hold(ctx context.Context, acquired func()) error {
	for {
		err := t.Run(ctx, func(ctx context.Context) error {
			acquired()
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
