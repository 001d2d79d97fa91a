// Package apply implements the commands that work from the cluster file: plan, apply, rollback and destroy.
// plan.go observes and compares, order.go lists the steps, and apply.go runs them.
package apply

import (
	"cmp"
	"context"

	"github.com/slipway/slipway/bootstrap/etcd/admin"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/charts"
	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/podnetwork"
	"github.com/slipway/slipway/bootstrap/step/readdress"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// Options are the settings of an apply that come from the command line.
type Options struct {
	// Init is set by slipway init, which runs on the first machine and has no cluster file. The apply then
	// leaves etcd's members alone, and does not look for the work of other operators.
	Init bool

	TakeOver bool     // take over the kubeadm cluster that runs on the machines
	Rollback bool     // undo the last change of version, whatever version the file says
	Forget   []string // nodes no longer declared whose machines need not be cleaned if they do not answer
	DataLost []string // control planes whose etcd data is missing and will not come back
	// AllowReuse are names and addresses that control planes may get although a worker's certificate for them may be
	// valid.
	AllowReuse []string
	// Overrule is the serial number of the cluster's record, if the operator agrees to [plan.Plan.Reverts].
	Overrule string
	// Leaves are the certificates of a saved plan: see [Apply.SealLeaves].
	Leaves []byte
	// Keys is set for a run that extends or rotates the keys.
	Keys *KeyChange
	// Manifests also applies the user's manifests and charts. The caller must ask the operator to confirm [plan.Plan.Risks].
	Manifests       bool
	SkipUnreachable bool // continue without unreachable machines; the caller must check [Apply.Incomplete]
	DryRun          bool // only plan: another operator's lock causes a warning, not an error
}

// Apply is one plan for a cluster, and its run. Call [Apply.Plan] once, and then [Apply.Run] if it is wanted.
type Apply struct {
	fleet   *fleet.Fleet
	options Options
	mode    mode

	// Plan sets the other fields. The steps get what they need from them when they are made.
	change          *journal.VersionChange // nil if the Kubernetes version stays
	takingOver      bool                   // a takeover from kubeadm begins, or is unfinished
	kubeadmObjects  []plan.Object          // those that the takeover deletes
	down            error                  // why no API server answers; nil if one does, or if none ever has
	nodes           rollout.Nodes
	desired         *components.Input
	members         *membership.Changes
	removal         *membership.Removal
	moves           readdress.Moves
	network         *podnetwork.Change   // nil if the network stays
	manifests       *manifests.Manifests // nil if they are left alone
	charts          *charts.Charts       // nil if the manifests are
	chartRisks      []string
	reuse           keys.ReuseGuard
	policyRisks     []string // NetworkPolicies that gain or lose their effect, and Services that an admission policy limits
	history         history
	unpublishedKeys bool // the keys have changed, and no control plane has them yet
	caExpired       bool // a CA had expired before the keys were changed
	leavesObjects   bool // a forced rotation does not apply the cluster's objects
}

// New returns an apply on f's cluster. It does no I/O.
func New(f *fleet.Fleet, o Options) *Apply {
	a := &Apply{fleet: f, options: o, mode: overSSH{}, history: history{log: new(record.Log)}}
	if o.Init {
		a.mode = byHand{}
	}
	return a
}

// Run runs the steps of p, which [Apply.Plan] has returned. It holds the cluster's lock if they change anything. The
// caller must first ask the operator to confirm p.Risks. After an interruption, a new plan and run finish the work.
//
// The error is [record.ErrChanged] if p is out of date by the time Run has the lock. Plan again with a new Apply then.
func (a *Apply) Run(ctx context.Context, p *plan.Plan) error {
	if err := cmp.Or(a.GuardReverts(p), a.guardUnsavedKeys()); err != nil {
		return err
	}
	for _, text := range p.Warnings {
		fleet.Warn(a.fleet.Sink, text)
	}
	switch {
	case len(p.Steps) == 0:
		return a.finishUnchanged(ctx)
	case a.onlyWaits(p):
		return step.Run(ctx, a.fleet, p.Steps)
	}
	return lock.WithCluster(ctx, a.fleet, node.ApplyCommand, func(ctx context.Context) error {
		if err := a.begin(ctx); err != nil {
			return err
		}
		if err := a.endRecord(ctx, step.Run(ctx, a.fleet, p.Steps)); err != nil {
			return err
		}
		if len(p.Members) > 0 {
			admin.PruneSnapshots(a.fleet, admin.BeforeMembers)
		}
		return nil
	})
}

// begin runs after the lock was taken, and before the first step.
func (a *Apply) begin(ctx context.Context) error {
	if err := a.history.log.GuardUnchanged(ctx); err != nil {
		return err
	}
	if !a.fleet.IsNewCluster() && !a.fleet.Operation().Leased.Load() { // no API server holds the lock, so the control planes must
		if err := lock.LockMachines(ctx, a.fleet); err != nil {
			return err
		}
	}
	a.keepHostKeys(ctx)
	return a.saveApplied()
}

// finishUnchanged ends an apply that has no steps. It takes no lock, and waits for nothing.
func (a *Apply) finishUnchanged(ctx context.Context) error {
	if err := a.saveApplied(); err != nil {
		return err
	}
	if err := a.history.log.Acknowledge(); err != nil {
		return err
	}
	return fleet.Overrule(ctx, a.fleet, a.mode.markApplied(ctx, a.fleet, a.desired))
}

// saveApplied saves in the state directory what is being applied, so that the next run knows of an interrupted one.
func (a *Apply) saveApplied() error {
	if !a.unpublishedKeys {
		if err := a.fleet.Dir.Save(a.fleet.Certs); err != nil {
			return err
		}
	}
	if err := a.removal.SaveApplied(a.rollout().Applied()); err != nil {
		return err
	}
	return a.rollout().BeginRollback()
}

func (a *Apply) rollout() *rollout.Rollout {
	return &rollout.Rollout{Fleet: a.fleet, Change: a.change, Joining: a.members.Joining(), Nodes: a.nodes}
}
