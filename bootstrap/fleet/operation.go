package fleet

import (
	"encoding/json"
	"sync/atomic"

	"github.com/slipway/slipway/internal/node"
)

// Operation is a running command that holds the cluster's lock. While an API server answers, the lock is a Lease, which
// expires if the command dies. Otherwise the control planes store the operation, and refuse other operators until it is
// finished.
type Operation struct {
	node.Operation
	step       atomic.Pointer[string]
	Leased     atomic.Bool // the operation has held the Lease at some time
	OnMachines atomic.Bool // the control planes store the operation

	// FinishesApply says that the command finishes or replaces an interrupted apply.
	FinishesApply bool
	// Unfinished says that work without a journal has begun. The control planes then store the operation until an
	// apply, a restore or a recovery succeeds.
	Unfinished bool
}

// Current returns a copy of the operation with the name of the stage that is running.
func (o *Operation) Current() node.Operation {
	out := o.Operation
	if step := o.step.Load(); step != nil {
		out.Step = *step
	}
	return out
}

// JSON returns [Operation.Current] as JSON, for the annotation of the Lease.
func (o *Operation) JSON() string {
	text, err := json.Marshal(o.Current())
	if err != nil {
		return "" // strings and a time always marshal
	}
	return string(text)
}

// Operation returns the operation that holds the cluster's lock, or nil.
func (f *Fleet) Operation() *Operation { return f.operation }

// BeginOperation makes o part of every request that changes a machine, until end is called.
func (f *Fleet) BeginOperation(o *Operation) (end func()) {
	f.operation = o
	return func() { f.operation = nil }
}

// operationFor returns the operation to send with a request that changes m. It is zero if the command holds no lock.
func operationFor(f *Fleet, m *Machine) (o node.Operation) {
	if f.operation != nil {
		o = f.operation.Current()
		o.Claimed = m.HoldsLock
	}
	return o
}
