package lock

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
)

// minLeaseTimeout is the least time to wait for the Lease. The Lease of an interrupted command expires after a minute.
const minLeaseTimeout = 2 * time.Minute

// acquireLease acquires the cluster's Lease for o, and renews it until release is called. It does not wait for the
// Lease if no API server is ready. It calls stop if another command takes the Lease.
func acquireLease(ctx context.Context, f *fleet.Fleet, o *fleet.Operation, stop context.CancelCauseFunc) (release func(), err error) {
	servers, serves, err := apiServers(ctx, f)
	if err != nil || len(servers) == 0 {
		return func() {}, err
	}
	keeping, end := context.WithCancel(ctx)
	had, full, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	isFull := sync.OnceFunc(func() { close(full) })
	lock := kube.Lock{Lease: layout.OperationLease, Holder: o.Operator, Servers: servers, Note: o.JSON,
		OnEtcdFull: isFull, OnHeld: func(other kube.LockInfo) error {
			switch {
			case o.OnMachines.Load(): // the new holder finds the operation on the control planes, and releases the Lease
				return nil
			case other.Renewed, other.Released, o.Leased.Load():
				// Even a command that has finished may have outdated this one's plan.
				return leaseHeldError(other)
			}
			f.Sink.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn",
				Message: leaseHeldError(other).Error() +
					", or was cut off less than a minute ago: that is being found out"})
			return nil
		}}
	var lost error
	go func() {
		defer exit.OnPanic()
		defer close(ended)
		lost = lock.Hold(keeping, func() {
			if o.Leased.CompareAndSwap(false, true) {
				close(had)
			}
		})
		if lost != nil {
			stop(lost)
		}
	}()
	release = func() {
		end()
		<-ended
	}
	if !serves {
		return release, nil
	}
	select {
	case <-had:
	case <-full: // a full etcd must not block its own repair
	case <-ended:
		release()
		return nil, context.Cause(ctx)
	case <-time.After(max(f.WaitTimeout(), minLeaseTimeout)):
		what := fmt.Sprintf("the lease kube-system/%s cannot be had, so nothing tells whether somebody else is "+
			"changing the cluster", layout.OperationLease)
		if f.BreakLock {
			f.Sink.Emit(event.Event{Kind: event.Warning, Message: what})
			return release, nil
		}
		release()
		return nil, heldError(what+"; nothing was changed",
			"slipway status shows what is wrong with the API. If nobody else is at work, use --break-lock with "+
				"apply, rollback, restore, etcd recover or destroy")
	}
	return release, nil
}

// apiServers returns clients of the API servers of the connected control planes, the ready ones first, and whether any
// is ready.
func apiServers(ctx context.Context, f *fleet.Fleet) (out []*kube.Client, ready bool, err error) {
	var mu sync.Mutex
	err = fleet.ForEach(connectedControlPlanes(f), func(m *fleet.Machine) error {
		client, err := m.API()
		if err != nil {
			return err
		}
		isReady := client.CheckReady(ctx) == nil
		mu.Lock()
		defer mu.Unlock()
		if isReady {
			out, ready = slices.Insert(out, 0, client), true
		} else {
			out = append(out, client)
		}
		return nil
	})
	return out, ready, err
}

// DescribeHolder returns a sentence that says who holds the cluster's Lease. It returns "" if nobody does, or if the API does
// not answer.
func DescribeHolder(ctx context.Context, f *fleet.Fleet) string {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return "" // the caller reports an API that is down
	}
	other, err := client.LockHolder(ctx, layout.OperationLease)
	if err != nil || other == nil {
		return ""
	}
	return leaseHeldError(*other).Error()
}
