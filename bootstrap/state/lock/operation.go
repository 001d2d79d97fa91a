// Package lock lets one operation at a time change a cluster, whoever runs it.
package lock

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// WithCluster runs do, which changes the cluster, while no other verb does, of whatever operator. Every verb that changes more than its own
// machine comes through here, when it knows the cluster's machines and before it changes anything. What interrupts it half way stays known on
// the control planes: the same operator can go on, and another with BreakLock.
func WithCluster(ctx context.Context, f *fleet.Fleet, verb string, do func(context.Context) error) error {
	if f.Operation() != nil || f.Certs.ClusterID() == "" {
		return do(ctx)
	}
	if err := nameOperator(f); err != nil {
		return err
	}
	operator, err := Operator(f)
	if err != nil {
		return err
	}
	o := &fleet.Operation{Operation: node.Operation{Command: verb, Operator: operator, Begun: time.Now().UTC().Truncate(time.Second), Cluster: f.Certs.ClusterID()}}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	release, err := lease(ctx, f, o, stop)
	if err != nil {
		return err
	}
	defer release()
	defer f.BeginOperation(o)()
	if err := GuardKept(ctx, f); err != nil {
		return err
	}
	err = do(ctx)
	if taken := context.Cause(ctx); errors.Is(taken, ErrHeld) {
		return errors.Join(taken, err)
	}
	return errors.Join(err, forgetOnMachines(context.WithoutCancel(ctx), f, err == nil))
}

// leaseWithin is the least time that the lease is waited for. That of an operator who was cut off ends after a minute.
const leaseWithin = 2 * time.Minute

// lease has the cluster's Lease for o until release, as far as an API server answers. stop ends the operation when it is another's.
func lease(ctx context.Context, f *fleet.Fleet, o *fleet.Operation, stop context.CancelCauseFunc) (release func(), err error) {
	servers, serves, err := servers(ctx, f)
	if err != nil || len(servers) == 0 {
		return func() {}, err
	}
	keeping, end := context.WithCancel(ctx)
	had, full, ended := make(chan struct{}), make(chan struct{}), make(chan struct{})
	isFull := sync.OnceFunc(func() { close(full) })
	lock := kube.Lock{Lease: layout.OperationLease, Holder: o.Operator, Servers: servers, Note: o.Note, OnEtcdFull: isFull, OnHeld: func(other kube.LockInfo) error {
		switch {
		case o.OnMachines.Load(): // whoever has the lease finds that on the control planes, and gives it back
			return nil
		case other.Renewed, other.Released, o.Leased.Load(): // also what has just ended: this run has looked at the cluster before
			return atWork(other)
		}
		f.Sink.Emit(event.Event{Kind: event.Waiting, Stage: "turn", Subject: "turn", Message: atWork(other).Error() + ", or was cut off less than a minute ago: that is being found out"})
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
	case <-full: // which must not keep anybody from mending that
	case <-ended:
		release()
		return nil, context.Cause(ctx)
	case <-time.After(max(f.WaitTimeout(), leaseWithin)):
		what := fmt.Sprintf("the lease kube-system/%s cannot be had, so nothing tells whether somebody else is changing the cluster", layout.OperationLease)
		if f.BreakLock {
			f.Sink.Emit(event.Event{Kind: event.Warning, Message: what})
			return release, nil
		}
		release()
		return nil, heldError(what+"; nothing was changed",
			"slipway status shows what is wrong with the API. If nobody else is at work, use --break-lock with apply, rollback, restore, etcd recover or destroy")
	}
	return release, nil
}

// servers are the API servers of the control planes that were reached, those first that are ready, and whether one is. Bare machines
// have none yet.
func servers(ctx context.Context, f *fleet.Fleet) (out []*kube.Client, ready bool, err error) {
	var mu sync.Mutex
	err = fleet.Each(ownPlanes(f), func(m *fleet.Machine) error {
		client, err := m.API()
		if err != nil {
			return err
		}
		well := client.CheckReady(ctx) == nil
		mu.Lock()
		defer mu.Unlock()
		if well {
			out, ready = slices.Insert(out, 0, client), true
		} else {
			out = append(out, client)
		}
		return nil
	})
	return out, ready, err
}
