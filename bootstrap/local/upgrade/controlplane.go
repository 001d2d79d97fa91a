package upgrade

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
)

// Plan is the plan of an upgrade command on one machine.
type Plan = operation.Result[Progress]

// Apply returns the operation of slipway upgrade apply: it starts the cluster's upgrade to the version to, and upgrades
// this control plane. Checks, an etcd snapshot and images come first. Then it takes the lock, declares the version and
// changes the machine.
//
// If the machine fails, it is reverted, and the error is a [*disruption.NodeError]. If no API server has the new version
// then, the declaration is reverted too.
func Apply(to string) operation.Operation[*Plan] {
	return operation.Returning(operation.Upgrade, func(ctx context.Context, f *fleet.Fleet, p *Plan) error {
		return New(f).planApply(ctx, to, p)
	})
}

// Node returns the operation of slipway upgrade node: it upgrades this machine to the version of the upgrade that [Apply]
// has started. It changes nothing if no upgrade is unfinished.
func Node() operation.Operation[*Plan] {
	return operation.Returning(operation.Upgrade, func(ctx context.Context, f *fleet.Fleet, p *Plan) error {
		if f.IsLocalWorker() {
			return New(f).planWorker(ctx, p)
		}
		return New(f).planControlPlane(ctx, p)
	})
}

func (u *Upgrade) planApply(ctx context.Context, to string, p *Plan) error {
	apiReady, err := u.refresh(ctx)
	if err != nil {
		return err
	}
	if c := u.declared; c != nil && c.To == to && c.By != u.fleet.LocalNode {
		return exit.New(exit.Input, c.String(), "on this machine, go on with: slipway upgrade node")
	}
	if err := u.chooseTarget(to); err != nil {
		return err
	}
	if u.change == nil {
		p.Value = Progress{Version: to, Finished: true}
		return nil
	}
	if err := u.prepare(ctx, &p.Plan); err != nil {
		return err
	}
	p.Steps = u.applySteps(apiReady, &p.Value)
	if u.change.Begun.IsZero() {
		return rollout.RunChecks(ctx, u.fleet, append(u.rollout().Checks(), u.guardSameVersion)...)
	}
	return nil
}

func (u *Upgrade) planControlPlane(ctx context.Context, p *Plan) error {
	apiReady, err := u.refresh(ctx)
	if err != nil {
		return err
	}
	if err := u.chooseTarget(""); err != nil {
		return err
	}
	if u.change == nil {
		p.Value = Progress{Version: u.fleet.Cluster.Kubernetes, Finished: true}
		return nil
	}
	if err := u.prepare(ctx, &p.Plan); err != nil {
		return err
	}
	before, err := u.readJournal()
	if err != nil {
		return err
	}
	p.Steps = u.nodeSteps(&p.Value)
	// An interrupted upgrade of this machine may continue without checks: they could fail on what it is about to repair.
	resumes := before.Unfinished() && before.To == u.change.To
	if !apiReady || resumes || len(u.fleet.Machines[0].Changes) == 0 {
		return nil
	}
	r := u.rollout()
	return rollout.RunChecks(ctx, u.fleet, r.CheckMembers, r.CheckVersionSkew, r.CheckCertificates, r.CheckDiskSpace)
}

// prepare opens the bundle, computes the changes of this control plane, and tells p how to lock. Before the machine
// changes, its certificates and etcd's entries are saved in the state directory, because they could otherwise be lost.
func (u *Upgrade) prepare(ctx context.Context, p *operation.Plan) error {
	f := u.fleet
	in, warnings, err := compareSelf(ctx, f)
	p.Warnings, p.Peers = warnings, u.peers
	p.Begin = func(context.Context) error {
		if err := f.Dir.Save(f.Certs); err != nil {
			return err
		}
		return membership.SaveEntries(f.Dir, in.Members)
	}
	return err
}

// peers returns the API servers that keep the lock. A single control plane takes no lock: its own API server is about to
// stop, and the declared version keeps others from joining. A machine without changes takes the lock if it can, which
// releases one that an interrupted upgrade left.
func (u *Upgrade) peers(ctx context.Context) ([]*kube.Client, error) {
	f := u.fleet
	if len(f.Cluster.ControlPlanes()) == 1 {
		return nil, nil
	}
	peers, err := lock.PeerAPIs(ctx, f, lock.OtherControlPlanes(f, f.LocalNode))
	if err != nil && len(f.Machines[0].Changes) > 0 {
		return nil, err
	}
	return peers, nil
}

// changeControlPlane upgrades this machine, and waits until it is healthy enough for the next one to be upgraded.
func (u *Upgrade) changeControlPlane(ctx context.Context) error {
	here := u.fleet.Machines[0]
	gate, err := install.NewHealthGate(ctx, u.fleet, here, event.Discard) // faults are reported when the machine is changed
	if err != nil {
		return err
	}
	if len(here.Changes) > 0 {
		err := u.fleet.RunParallelStage("control-planes", []*fleet.Machine{here}, func(m *fleet.Machine, sink event.Sink) error {
			return u.rollout().Roll(ctx, m, sink)
		})
		if err != nil {
			return err
		}
	}
	return u.fleet.RunStage("ready", func(sink event.Sink) error {
		ctx, cancel := u.fleet.WithTimeout(ctx)
		defer cancel()
		all := append(here.ReadyConditions(), gate.Conditions()...)
		if e := u.fleet.EndpointCondition(); e != nil {
			all = append(all, *e)
		}
		return wait.Wait(ctx, sink, all...)
	})
}

// recordChanged records that this machine has the new version, and finishes the upgrade if it was the last. It returns
// the progress.
func (u *Upgrade) recordChanged(ctx context.Context) (progress Progress, err error) {
	j := *u.change
	j.Finished = time.Now().UTC().Truncate(time.Second)
	if err := declaration.SaveLocal(u.fleet); err != nil {
		return progress, err
	}
	if err := u.fleet.Dir.Put(journal.AppliedFile, journal.AppliedFrom(u.fleet.Cluster)); err != nil {
		return progress, err
	}
	if err := u.fleet.Dir.Put(journal.VersionChangeFile, &j); err != nil {
		return progress, err
	}
	client, err := u.fleet.AnyAPI(ctx)
	if err != nil {
		return progress, err
	}
	if progress, err = listOutdated(ctx, u.fleet, client, u.change.To); err != nil {
		return progress, err
	}
	progress.Changed = len(u.fleet.Machines[0].Changes) > 0
	if len(progress.ControlPlanes)+len(progress.Workers) > 0 {
		return progress, nil
	}
	progress.Finished, progress.Changed = true, true
	return progress, u.finish(ctx, client)
}
