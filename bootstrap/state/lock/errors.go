package lock

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// ErrHeld matches the errors which say that another operation holds the cluster's lock, or may hold it.
var ErrHeld = errors.New("another operation holds the lock")

// breakLockUse ends the remedies that name the flag.
const breakLockUse = "--break-lock with apply, rollback, restore, etcd recover, destroy, reset, certs revoke or certs rotate"

func heldError(what, remedy string) error {
	return exit.New(exit.Failed, what, remedy).WithKind(ErrHeld)
}

// leaseHeldError returns the [ErrHeld] that names the holder of the Lease. A holder without a note is a node that
// joins, leaves or is upgraded by hand.
func leaseHeldError(t kube.LockInfo) error {
	what := fmt.Sprintf("%s is joining, leaving or being upgraded by hand, since %s", sanitize.Line(t.Holder),
		t.Since.UTC().Format("2006-01-02 15:04:05 MST"))
	if by := new(node.Operation); t.Note != "" && json.Unmarshal([]byte(t.Note), by) == nil {
		what = sanitize.Line(by.String()) + " is at work"
	}
	if t.Released {
		return heldError(what+", or was until just now",
			"it may have changed what this run has looked at: run this again")
	}
	return heldError(what, "one operation at a time changes a cluster: run this again when that has ended")
}

// leaseRefusal is [leaseHeldError] for a command with these options. Its remedy also says how to get past a thief.
func leaseRefusal(options fleet.Options, t kube.LockInfo) error {
	err := leaseHeldError(t)
	switch {
	case t.Released:
		return err
	case !t.Authentic:
		return exit.Wrap(err).WithRemedy("the holder does not show that it has the cluster's keys. If it is no colleague, " +
			"run slipway certs revoke admin, and use " + breakLockUse)
	case options.LocksOut:
		return exit.Wrap(err).WithRemedy(exit.Remedy(err) + ". If the holder is a thief, add --break-lock")
	}
	return err
}

// UnfinishedError returns the [ErrHeld] for another operator's operation o, which the control planes store. It says that o is
// running or was interrupted, and who can finish it.
func UnfinishedError(o node.Operation) error {
	if o.Command == apply {
		return heldError(sanitize.Line(o.String())+": it is running, or was interrupted and is unfinished",
			"wait until it has ended; then any operator can finish it with slipway apply")
	}
	return heldError(sanitize.Line(o.String())+": it is running, or was interrupted and is unfinished",
		"that operator finishes it by running it again. If nobody will, use "+breakLockUse+
			": the data that it was about to replace may then serve again")
}
