package apply

import (
	"context"
	"errors"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step/manifests"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/bootstrap/step/takeover"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/plan"
)

// Apply makes a cluster what its file says.
type Apply struct {
	*rollout.Rollout
	*Options
	skip        skipping
	removal     *membership.Removal
	manifests   *manifests.Manifests // nil if they are left alone
	history     history
	policyRisks []string // which NetworkPolicies gain or lose their effect, and which Services an admission policy limits
	reuse       keys.ReuseGuard
}

// Options are what people say of an apply, beside the file.
type Options struct {
	TakeOver bool     // a cluster of kubeadm's that runs on the machines is to become Slipway's
	TakeBack bool     // the last change of version is to be undone, whatever version the file says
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
	Looks      bool // only a plan is wanted: another operator at work is told of, and no reason to refuse
}

// New is an apply on r's cluster.
func New(r *fleet.Fleet, o Options) *Apply {
	members := &membership.MemberChanges{Fleet: r}
	a := &Apply{Rollout: &rollout.Rollout{MemberChanges: members}, Options: &o, removal: &membership.Removal{MemberChanges: members, Forget: o.Forget}}
	a.skip, a.history.log = skipping{a}, new(record.Log)
	return a
}

// Plan finds out what an apply would change. It changes nothing on a machine, except that it leaves
// the slipway binary in /var/lib/slipway, which looks around there.
func (r *Apply) Plan(ctx context.Context) (_ *plan.Plan, err error) {
	if err := errors.Join(journal.GuardRestore(r.Fleet), journal.GuardRecovery(r.Fleet)); err != nil {
		return nil, err
	}
	digest, err := r.readManifests()
	if err != nil {
		return nil, err
	}
	if err := r.readRecord(ctx); err != nil {
		return nil, err
	}
	if err := r.guardFile(); err != nil {
		return nil, err
	}
	if err := r.OpenBundle(); err != nil {
		return nil, err
	}
	if err := r.skip.connect(ctx); err != nil {
		return nil, err
	}
	if err := keys.Load(ctx, r.Fleet, r.TakeOver); err != nil {
		return nil, err
	}
	p := &plan.Plan{
		Format: plan.FormatVersion, Cluster: r.Cluster.Name, ID: r.Certs.ClusterID(),
		Kubernetes: r.Cluster.Kubernetes, Spec: r.Certs.KeyedDigest(digest),
	}
	if r.Bundle.Manifest().Format < bundle.HardenedFormat {
		p.Warnings = append(p.Warnings, "the bundle is older than some protections against workers and tenants: "+
			"use a bundle of this release, or make one with slipway bundle build")
	}
	if err := r.observe(ctx, p); err != nil {
		return nil, err
	}
	if err := r.MayRollOut(ctx); err != nil {
		return nil, err
	}
	if err := r.removal.FindGone(ctx, p); err != nil {
		return nil, err
	}
	if r.Down != nil {
		p.Warnings = append(p.Warnings, "the cluster's objects could not be compared: "+r.Down.Error())
	} else if err := compareAPI(ctx, r, p); err != nil {
		return nil, err
	}
	if err := takeover.ReplacedObjects(ctx, r.Fleet, p); err != nil {
		return nil, err
	}
	if r.Looks {
		if text := lock.AtWork(ctx, r.Fleet); text != "" {
			r.Sink.Emit(event.Event{Kind: event.Warning, Message: text + ": what it changes may be in this plan"})
		}
	}
	r.PlanMembers(p)
	if r.Change != nil || fleet.HasServed(r.Fleet) && !r.TakingOver {
		if err := rollout.FindIdle(ctx, r.Rollout); err != nil {
			return nil, err
		}
		err = r.AddStages(p)
	}
	if err := errors.Join(err, r.skip.guardSkipped(p), r.compareManifests(ctx, p)); err != nil {
		return p, err
	}
	return p, r.compareRecord(p)
}

// observe fills in every machine's facts, wanted state and differences.
func (r *Apply) observe(ctx context.Context, p *plan.Plan) (err error) {
	if err := r.EachStage("facts", r.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Observe(ctx) }); err != nil {
		return err
	}
	r.skip.dropSkipped()
	if err := journal.GuardMachines(r.Fleet); err != nil {
		return err
	}
	if err := takeover.Find(ctx, r.Fleet, r.TakeOver); err != nil {
		return err
	}
	if err := r.ensureCerts(ctx); err != nil {
		return err
	}
	if err := rollout.FindOutage(ctx, r.Rollout); err != nil {
		return err
	}
	if err := r.recall(ctx); err != nil {
		return err
	}
	if err := defaultExternalIPs(r.Fleet); err != nil {
		return err
	}
	if err := membership.LoadEntries(ctx, r.Fleet); err != nil {
		return err
	}
	if err := lock.GuardFacts(r.Fleet, r.Looks); err != nil {
		return err
	}
	down := r.Down != nil
	if err := errors.Join(guardEmpty(r.Fleet), guardData(r.Fleet, r.DataLost, down), guardRecovered(ctx, r.Fleet, down)); err != nil {
		return err
	}
	if err := r.guardVersion(); err != nil {
		return err
	}
	if err := r.CompareMembers(ctx); err != nil {
		return err
	}
	if r.reuse, err = keys.GuardReuse(ctx, r.Fleet, r.AllowReuse); err != nil {
		return err
	}
	if err := fleet.Preflight(r.Fleet, p); err != nil {
		return err
	}
	if err := fleet.CompareAll(ctx, r.Fleet); err != nil {
		return err
	}
	r.skip.dropSkipped()
	if err := takeover.Guard(ctx, r.Fleet, p); err != nil {
		return err
	}
	for _, m := range r.Machines {
		p.Nodes = append(p.Nodes, plan.Node{
			Name: m.Node.Name, Role: string(m.Node.Role), Address: m.Node.Address.String(), Changes: m.Changes,
		})
	}
	return nil
}
