package upgrade

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// Apply implements slipway upgrade apply: it starts the cluster's upgrade to the version to, and upgrades this control
// plane. Checks, an etcd snapshot and images come first. Then it takes the join lock, declares the version and changes
// the machine. Running it again finishes an interrupted upgrade.
//
// If the machine fails, Apply reverts it and returns a [*rollout.NodeError]. If no API server has the new version
// then, it reverts the declaration too.
func (u *Upgrade) Apply(ctx context.Context, to string) (progress Progress, err error) {
	apiReady, err := u.refresh(ctx)
	if err != nil {
		return progress, err
	}
	if c := u.declared; c != nil && c.To == to && c.By != u.fleet.LocalNode {
		return progress, exit.New(exit.Input, c.String(), "on this machine, go on with: slipway upgrade node")
	}
	if err := u.chooseTarget(to); err != nil {
		return progress, err
	}
	if u.change == nil {
		return Progress{Version: to, Finished: true}, nil
	}
	if err := prepare(ctx, u.fleet); err != nil {
		return progress, err
	}
	if u.change.Begun.IsZero() {
		if err := rollout.RunChecks(ctx, u.fleet, append(u.rollout().Checks(), u.guardSameVersion)...); err != nil {
			return progress, err
		}
	}
	err = step.Run(ctx, u.fleet, u.applySteps(apiReady, &progress))
	return progress, err
}

// Node implements slipway upgrade node on a control plane: it upgrades this machine to the version of the upgrade that
// [Upgrade.Apply] started. It changes nothing if no upgrade is unfinished.
func (u *Upgrade) Node(ctx context.Context) (progress Progress, err error) {
	apiReady, err := u.refresh(ctx)
	if err != nil {
		return progress, err
	}
	if err := u.chooseTarget(""); err != nil {
		return progress, err
	}
	if u.change == nil {
		return Progress{Version: u.fleet.Cluster.Kubernetes, Finished: true}, nil
	}
	if err := prepare(ctx, u.fleet); err != nil {
		return progress, err
	}
	before, err := u.readJournal()
	if err != nil {
		return progress, err
	}
	// An interrupted upgrade of this machine may continue without checks: they could fail on what it is about to repair.
	resumes := before.Unfinished() && before.To == u.change.To
	if apiReady && !resumes && len(u.fleet.Machines[0].Changes) > 0 {
		r := u.rollout()
		if err := rollout.RunChecks(ctx, u.fleet, r.CheckMembers, r.CheckVersionSkew, r.CheckCertificates, r.CheckDiskSpace); err != nil {
			return progress, err
		}
	}
	if err := u.fleet.Dir.Put(journal.VersionChangeFile, u.change); err != nil {
		return progress, err
	}
	err = step.Run(ctx, u.fleet, u.nodeSteps(&progress))
	return progress, err
}

// prepare opens the bundle and computes this machine's changes. It also saves the certificates and the etcd entries in
// the state directory, because the upgrade could otherwise lose them.
func prepare(ctx context.Context, f *fleet.Fleet) error {
	in, warnings, err := compareSelf(ctx, f)
	if err != nil {
		return err
	}
	for _, text := range warnings {
		fleet.Warn(f.Sink, text)
	}
	if err := f.Dir.Save(f.Certs); err != nil {
		return err
	}
	return membership.SaveEntries(f.Dir, in.Members)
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
			return u.rollout().RollControlPlane(ctx, m, sink)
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
