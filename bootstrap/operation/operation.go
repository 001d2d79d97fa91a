// Package operation runs everything that changes a cluster, and always in the same order:
//
//	admit → plan → ask → lock → check again → steps → close
//
// A command supplies a [Kind] and a function that plans. The table in kinds.go says how each kind locks, and what it
// does about an operation that is unfinished. After an interruption, a new plan finds what is left to do.
package operation

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/statedir"
)

// Operation is one way to change a cluster. P is *[Plan], or a pointer to a struct that embeds a Plan and adds what the
// command shows.
type Operation[P Planned] struct {
	Kind Kind
	// Stance, unless it is zero, also covers the operations that this one runs.
	Stance reach.Stance
	// Plan connects, observes, and decides what to do. It changes nothing in the cluster.
	Plan func(context.Context, *reach.Reach) (P, error)
}

// Planned is implemented by *[Plan], and by pointers to structs that embed a Plan.
type Planned interface{ Common() *Plan }

// Plan is what an operation is about to do. All its functions may be nil.
type Plan struct {
	Steps    []plan.Step `json:"steps"`              // none if there is nothing to do
	Risks    []plan.Risk `json:"risks,omitempty"`    // a plan without any needs no consent
	Warnings []string    `json:"warnings,omitempty"` // emitted before the first step
	// Subject is the name that the operator types to agree. The default is the cluster's.
	Subject string `json:"-"`

	// Peers returns a client of the API servers that keep the Lease of a command on a node. nil means that it needs no lock.
	Peers func(context.Context) (*kube.Client, error) `json:"-"`
	// Recheck runs whenever the lock was taken. It fails if another command has outdated the plan.
	Recheck func(context.Context) error `json:"-"`
	// Begin runs after Recheck, and may save what the steps are about to do.
	Begin func(context.Context) error `json:"-"`
	// End runs before the lock is released. It gets the error of the steps, and returns the one to report.
	End func(context.Context, error) error `json:"-"`
	// Close is like End, but runs last, and without the lock.
	Close func(context.Context, error) error `json:"-"`

	// LockFailed gets each error of the lock and of Recheck. If it returns nil, the steps run without the lock.
	LockFailed func(error) error `json:"-"`
	// LockTimeout limits the wait for the lock, unless it is 0.
	LockTimeout time.Duration `json:"-"`

	kind     Kind
	via      *reach.Reach
	consent  Consent
	begun    int  // steps
	handedOn bool // the step of [Then] has begun
	measured []statedir.Timing
}

// Common returns p, which is the part that all plans have.
func (p *Plan) Common() *Plan { return p }

// HasBegun reports whether a step has begun.
func (p *Plan) HasBegun() bool { return p.begun > 0 }

// Result is a plan whose steps produce a value.
type Result[T any] struct {
	Plan
	Value T
}

// New returns an operation whose function makePlan fills in a plain [Plan].
func New(k Kind, makePlan func(context.Context, *reach.Reach, *Plan) error) Operation[*Plan] {
	return Operation[*Plan]{Kind: k, Plan: func(ctx context.Context, via *reach.Reach) (*Plan, error) {
		p := new(Plan)
		return p, makePlan(ctx, via, p)
	}}
}

// Returning is like [New] for an operation that produces a value.
func Returning[T any](k Kind, makePlan func(context.Context, *reach.Reach, *Result[T]) error) Operation[*Result[T]] {
	return Operation[*Result[T]]{Kind: k, Plan: func(ctx context.Context, via *reach.Reach) (*Result[T], error) {
		p := new(Result[T])
		return p, makePlan(ctx, via, p)
	}}
}

// OnSuccess returns a function for [Plan.Close] that calls do if nothing has failed.
func OnSuccess(do func(context.Context) error) func(context.Context, error) error {
	return func(ctx context.Context, failed error) error {
		if failed != nil {
			return failed
		}
		return do(ctx)
	}
}

// Then returns the last step of p, which runs next on new connections and under a lock of its own. Of the operator's consent,
// only --yes covers next. end gets the results of [Operation.Run], and returns the error of the step.
func Then[P Planned](p *Plan, does string, next Operation[P], end func(P, error) error) []plan.Step {
	run := func(ctx context.Context) error {
		p.handedOn = true
		fork := p.via.Fork(p.via.Sink)
		defer fork.Disconnect()
		return end(next.Run(ctx, fork, Consent{Yes: p.consent.Yes}))
	}
	return []plan.Step{{Name: string(next.Kind), Does: does, Unlocked: true, Run: run}}
}

// Prepare admits the operation and plans it, which is all that a dry run does. The plan can run as long as via is open.
func (o Operation[P]) Prepare(ctx context.Context, via *reach.Reach) (P, error) {
	var none P
	via.Stance = cmp.Or(o.Stance, via.Stance)
	if err := o.Kind.Admit(ctx, via); err != nil {
		return none, err
	}
	planned, err := o.Plan(ctx, via)
	if err != nil {
		return none, withRemedy(ctx, via, err)
	}
	replaced, err := admit(via, rules()[o.Kind].columns(via.BreakLock))
	if err != nil {
		return none, err
	}
	p := planned.Common()
	p.kind, p.via, p.Subject = o.Kind, via, cmp.Or(p.Subject, via.Cluster.Name)
	p.Risks = append(p.Risks, replaced...)
	if _, refused := admit(via, rules()[o.Kind].dataColumns(false)); refused != nil { // --accept break-lock has admitted it
		p.Steps = append(p.Steps, plan.Step{Name: "give-up", Does: "the unfinished restore or recovery is forgotten",
			Run: func(context.Context) error { return via.Dir.Update((*statedir.State).EndReplacement) }})
	}
	Estimate(via.Dir, p.Steps)
	return planned, nil
}

// Run calls [Operation.Prepare] and [Plan.Run]. It returns the plan, if there is one, also together with an error.
func (o Operation[P]) Run(ctx context.Context, via *reach.Reach, c Consent) (P, error) {
	p, err := o.Prepare(ctx, via)
	if err != nil {
		return p, err
	}
	return p, p.Common().Run(ctx, c)
}

// Run runs the steps in their order, and stops at the first error. Call it once. The error is a [*ConsentError], and
// nothing has changed, unless c covers the plan. It is [lock.ErrHeld] if another command has the lock or takes it.
func (p *Plan) Run(ctx context.Context, c Consent) error {
	if err := c.Check(p); err != nil {
		return err
	}
	p.consent = c
	for _, text := range p.Warnings {
		event.Warn(p.via.Sink, text)
	}
	var err error
	for steps := p.Steps; len(steps) > 0 && err == nil; {
		n := slices.IndexFunc(steps, func(s plan.Step) bool { return s.Unlocked != steps[0].Unlocked })
		if n < 0 {
			n = len(steps)
		}
		if steps[0].Unlocked {
			err = p.runSteps(ctx, steps[:n])
		} else {
			err = p.runLocked(ctx, steps[:n])
		}
		steps = steps[n:]
	}
	if failed := saveTimings(p.via, p.measured); failed != nil {
		event.Warn(p.via.Sink, "the next plan lacks estimates: "+failed.Error())
	}
	if p.Close != nil {
		err = p.Close(ctx, err)
	}
	if p.handedOn { // the error is that of the next operation, and has its remedy
		return err
	}
	if err = withRemedy(ctx, p.via, err); err == nil {
		return nil
	}
	if disk := exit.DiskRemedy(err); disk != "" && strings.Contains(exit.Remedy(err), disk) {
		return err
	}
	if unwritable := p.via.Dir.CheckWritable(); unwritable != nil { // the command of any other remedy needs the state directory
		return errors.Join(err, unwritable)
	}
	return err
}

// runLocked takes the lock, checks the plan again, and runs steps.
func (p *Plan) runLocked(ctx context.Context, steps []plan.Step) error {
	var began bool
	var failed error
	err := p.withLock(ctx, func(ctx context.Context) error {
		if err := p.begin(ctx); err != nil {
			return err
		}
		began, failed = true, p.runSteps(ctx, steps)
		if p.End != nil {
			failed = p.End(ctx, failed)
		}
		return failed
	})
	if err == nil || failed != nil || p.LockFailed == nil || ctx.Err() != nil {
		return err
	}
	if err := p.LockFailed(err); err != nil || began {
		return err
	}
	return p.runSteps(ctx, steps)
}

// withLock calls do with the lock that the table names. No other code takes the cluster's lock.
func (p *Plan) withLock(ctx context.Context, do func(context.Context) error) error {
	via, r := p.via, rules()[p.kind]
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	locked := do
	if p.LockTimeout > 0 {
		timer := time.AfterFunc(p.LockTimeout, func() { cancel(errLockTimeout) })
		defer timer.Stop()
		locked = func(ctx context.Context) error {
			timer.Stop()
			return do(ctx)
		}
	}
	switch {
	case r.lock == unlocked:
		return locked(ctx)
	case r.lock == asNode, r.lock == asEither && p.Peers != nil:
		peers, err := p.Peers(ctx)
		if err != nil {
			return err
		}
		if peers == nil {
			return locked(ctx)
		}
		return lock.WithNodeLease(ctx, via, peers, cmp.Or(via.LocalNode, via.Machines[0].Node.Name), locked)
	default:
		return lock.WithCluster(ctx, via, p.kind.command(), p.kind.Succeeds(), locked)
	}
}

var errLockTimeout = errors.New("the cluster's lock could not be taken in time")

// begin runs between the lock and the steps.
func (p *Plan) begin(ctx context.Context) error {
	via := p.via
	if rules()[p.kind].dependsOnDecisions() {
		if err := record.GuardDecided(ctx, via); err != nil {
			return err
		}
	}
	if p.Recheck != nil {
		if err := p.Recheck(ctx); err != nil {
			return err
		}
	}
	lacksLease := via.Operation() != nil && !via.Operation().Leased.Load()
	if rules()[p.kind].dependsOnDecisions() && lacksLease && !via.View().IsNew() {
		if err := lock.LockMachines(ctx, via); err != nil {
			return err
		}
	}
	if p.Begin != nil {
		return p.Begin(ctx)
	}
	return nil
}

// runSteps emits an [event.Step] before each step and an [event.StepDone] after it, and notes how long it took.
func (p *Plan) runSteps(ctx context.Context, steps []plan.Step) error {
	for _, s := range steps {
		p.begun++
		number, total := int64(p.begun), int64(len(p.Steps))
		p.via.Sink.Emit(event.Event{Kind: event.Step, Subject: s.Name, Nodes: s.Nodes, Message: s.Does, Done: number, Total: total})
		began := time.Now()
		if s.StopsAPI {
			if err := lock.LockMachines(ctx, p.via); err != nil {
				return err
			}
		}
		if err := s.Run(ctx); err != nil {
			return err
		}
		p.via.Sink.Emit(event.Event{Kind: event.StepDone, Subject: s.Name, Done: number, Total: total, Seconds: time.Since(began).Seconds()})
		for _, name := range timedNodes(s) {
			p.measured = append(p.measured, statedir.Timing{Stage: s.Name, Node: name, Took: time.Since(began)})
		}
	}
	return nil
}
