// Package apply implements the commands that work from the cluster file: plan, apply, rollback and destroy.
// plan.go observes and compares, order.go lists the steps, and apply.go runs them.
package apply

import (
	"cmp"
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/podnetwork"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Options are what people say of an apply, beside the file.
type Options struct {
	// Init is set by slipway init, which runs on the first machine and has no cluster file. See [byHand].
	Init bool

	TakeOver bool     // a cluster of kubeadm's that runs on the machines is to become Slipway's
	Rollback bool     // the last change of version is to be undone, whatever version the file says
	Forget   []string // nodes no longer declared whose machines need not be cleaned if they do not answer
	DataLost []string // control planes whose etcd data is missing and will not come back
	// AllowReuse are names and addresses that control planes may get although a worker's certificate for them may be valid.
	AllowReuse []string
	// Overrule is the serial number of the cluster's record, if the operator agrees to [plan.Plan.Reverts].
	Overrule string
	// Leaves are the certificates of a saved plan: see [Apply.SealLeaves].
	Leaves []byte
	// Manifests lets the user's own objects follow the file, too. Whoever sets it must have people agree to Risks.
	Manifests  bool
	SkipSilent bool // it may go on without machines that do not answer. Whoever sets it must ask for Incomplete
	DryRun     bool // only a plan is wanted: another operator at work is told of, and no reason to refuse
}

// Apply is one plan for a cluster, and its run. Call [Apply.Plan] once, and then [Apply.Run] if it is wanted.
type Apply struct {
	fleet   *fleet.Fleet
	options Options
	mode    mode

	// Plan sets the other fields. The steps get what they need from them when they are made.
	change      *journal.VersionChange // nil if the Kubernetes version stays
	takingOver  bool                   // a takeover from kubeadm begins, or is unfinished
	down        error                  // why no API server answers; nil if one does, or if none ever has
	desired     *components.Input
	members     *membership.Changes
	removal     *membership.Removal
	network     *podnetwork.Change   // nil if the network stays
	manifests   *manifests.Manifests // nil if they are left alone
	reuse       keys.ReuseGuard
	policyRisks []string // NetworkPolicies that gain or lose their effect, and Services that an admission policy limits
	history     history
}

// New returns an apply on f's cluster. It does no I/O.
func New(f *fleet.Fleet, o Options) *Apply {
	r := &Apply{fleet: f, options: o, mode: overSSH{}, history: history{log: new(record.Log)}}
	if o.Init {
		r.mode = byHand{}
	}
	return r
}

// Run runs the steps of p, which [Apply.Plan] has returned. It holds the cluster's lock if they change anything. The
// caller must first ask the operator to confirm p.Risks. After an interruption, a new plan and run finish the work.
//
// The error is [record.ErrChanged] if p is out of date by the time Run has the lock. Plan again with a new Apply then.
func (r *Apply) Run(ctx context.Context, p *plan.Plan) error {
	if err := cmp.Or(r.GuardReverts(p), r.guardUnsavedKeys()); err != nil {
		return err
	}
	for _, text := range p.Warnings {
		fleet.Warn(r.fleet.Sink, text)
	}
	switch {
	case len(p.Steps) == 0:
		return r.confirm(ctx)
	case r.onlyWaits(p):
		return step.Run(ctx, r.fleet, p.Steps)
	}
	return lock.WithCluster(ctx, r.fleet, node.ApplyCommand, func(ctx context.Context) error {
		if err := r.begin(ctx); err != nil {
			return err
		}
		return r.endRecord(ctx, step.Run(ctx, r.fleet, p.Steps))
	})
}

// begin runs after the lock was taken, and before the first step.
func (r *Apply) begin(ctx context.Context) error {
	if err := r.history.log.GuardUnchanged(ctx); err != nil {
		return err
	}
	if !r.fleet.Bare() && !r.fleet.Operation().Leased.Load() { // no API server holds the lock, so the control planes must
		if err := lock.KeepOnMachines(ctx, r.fleet); err != nil {
			return err
		}
	}
	return r.remember()
}

// confirm ends an apply that has no steps. It takes no lock, and waits for nothing.
func (r *Apply) confirm(ctx context.Context) error {
	if err := r.remember(); err != nil {
		return err
	}
	if err := r.history.log.Acknowledge(); err != nil {
		return err
	}
	return r.mode.markApplied(ctx, r.fleet, r.desired)
}

// remember saves in the state directory what is being applied, so that the next run knows of an interrupted one.
func (r *Apply) remember() error {
	if err := r.fleet.Dir.Save(r.fleet.Certs); err != nil {
		return err
	}
	if err := r.removal.Remember(r.rollout().Applied()); err != nil {
		return err
	}
	return r.rollout().BeginTakeBack()
}

func (r *Apply) rollout() *rollout.Rollout {
	return &rollout.Rollout{Fleet: r.fleet, Change: r.change, Joining: r.members.Joining()}
}
