package lock

import (
	"encoding/json"
	"fmt"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
)

// OperationError is a cluster that another operator has for himself.
type OperationError struct{ What, Hint string }

func (e *OperationError) Error() string { return e.What }

// Remedy is the way on.
func (e *OperationError) Remedy() string { return e.Hint }

// atWork is the error that another operator or machine holds the lock. A machine that joins by hand leaves no note.
func atWork(t kube.Taken) *OperationError {
	what := fmt.Sprintf("%s is joining, leaving or being upgraded by hand, since %s", sanitize.Line(t.Holder), t.Since.UTC().Format("2006-01-02 15:04:05 MST"))
	if by := new(node.Operation); t.Note != "" && json.Unmarshal([]byte(t.Note), by) == nil {
		what = sanitize.Line(by.String()) + " is at work"
	}
	if t.Ended {
		return &OperationError{what + ", or was until just now", "it may have changed what this run has looked at: run this again"}
	}
	return &OperationError{what, "one operation at a time changes a cluster: run this again when that has ended"}
}

// HalfWayBy is the error of an operation that control planes keep.
func HalfWayBy(o node.Operation) *OperationError {
	if o.Verb == apply {
		return &OperationError{sanitize.Line(o.String()) + ": it is running, or was interrupted and is unfinished",
			"wait until it has ended; then any operator can finish it with slipway apply"}
	}
	return &OperationError{sanitize.Line(o.String()) + ": it is running, or was interrupted and is unfinished",
		"that operator finishes it by running it again. If nobody will, use --break-lock with apply, rollback, restore, etcd recover or destroy: the data that it was about to replace may then serve again"}
}
