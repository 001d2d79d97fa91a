package fleet

import (
	"encoding/json"
	"sync/atomic"

	"github.com/slipway/slipway/internal/node"
)

// Operation is a verb at work that has the cluster for itself. While an API server answers, a Lease tells others so, which ends by itself
// when the operator dies. Where none does, or none soon will, the control planes keep it: nobody else can change them until it is finished.
type Operation struct {
	node.Operation
	step       atomic.Pointer[string]
	Leased     atomic.Bool // it had the lease once
	OnMachines atomic.Bool // control planes keep it
	Unfinished bool        // something was begun before that keeps no journal here: control planes keep the operation until the cluster is whole
}

func (o *Operation) Now() node.Operation {
	out := o.Operation
	if step := o.step.Load(); step != nil {
		out.Step = *step
	}
	return out
}

func (o *Operation) Note() string {
	text, err := json.Marshal(o.Now())
	if err != nil {
		return "" // of plain texts and a time, which always can be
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

// operationOn is as part of what m is changed.
func operationOn(f *Fleet, m *Machine) (o node.Operation) {
	if f.operation != nil {
		o = f.operation.Now()
		o.Claimed = m.HoldsLock
	}
	return o
}
