// Package lock lets only one command at a time change a cluster, across all operators. The lock is a Lease in the API.
// While the API may be down, or a thief may write the Lease, it is also a file on each control plane.
package lock

import (
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/node"
)

// WithCluster calls do while it holds the cluster's lock for the named command. Only package operation calls it.
// finishesApply says that the command may take the place of another operator's interrupted apply.
// The error is [ErrHeld] if another command
// holds the lock or takes it; do's context is then cancelled. If f holds the lock already, or has no cluster ID,
// WithCluster only calls do.
//
// An interrupted operation stays on the control planes. The same operator can resume it, and another one needs
// [fleet.Options.BreakLock].
func WithCluster(ctx context.Context, f *fleet.Fleet, command string, finishesApply bool, do func(context.Context) error) error {
	if f.Operation() != nil || f.Certs.ClusterID() == "" {
		return do(ctx)
	}
	if err := ensureOperatorID(f); err != nil {
		return err
	}
	operator, err := Operator(f)
	if err != nil {
		return err
	}
	o := &fleet.Operation{FinishesApply: finishesApply, Operation: node.Operation{Command: command, Operator: operator,
		Begun: time.Now().UTC().Truncate(time.Second), Cluster: f.Certs.ClusterID()}}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	lease, err := acquireLease(ctx, f, o, stop)
	if err != nil {
		return err
	}
	defer lease.release()
	defer f.BeginOperation(o)()
	if err := GuardMachineLock(ctx, f); err != nil {
		return err
	}
	if lease.contested {
		if err := LockMachines(ctx, f); err != nil {
			return err
		}
	}
	err = do(ctx)
	if taken := context.Cause(ctx); errors.Is(taken, ErrHeld) {
		return errors.Join(taken, err)
	}
	return errors.Join(err, unlockMachines(context.WithoutCancel(ctx), f, err == nil))
}
