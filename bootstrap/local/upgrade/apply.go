package upgrade

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/bootstrap/step/rollout"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
)

// inTurn runs do while no other machine changes. An only control plane needs no turn: its own API server, which keeps the turn, stops
// meanwhile, and machines that want to join are refused by the declared version. A machine without changes takes a turn too, if possible:
// that frees one that an interrupted upgrade left taken.
func inTurn(ctx context.Context, f *fleet.Fleet, do func(context.Context) error) error {
	if len(f.Cluster.ControlPlanes()) == 1 {
		return do(ctx)
	}
	peers, err := lock.PeerAPIs(ctx, f, lock.Peers(f, f.LocalNode))
	if err != nil && len(f.Machines[0].Changes) == 0 {
		return do(ctx)
	}
	if err != nil {
		return err
	}
	return lock.InTurn(ctx, f, peers, f.LocalNode, do)
}

// Apply starts an upgrade on this control plane, or continues it here. All checks, the snapshot and the images come first; then, in this
// machine's turn, the version is declared and the machine upgraded. If the machine fails, it is put back, and the error is a
// *rollout.RolloutError. If it was the first machine, the declaration is put back, too. Interrupted, it is finished by running it again.
func (r *Upgrade) Apply(ctx context.Context, to string) (u Progress, err error) {
	heard, err := r.refresh(ctx)
	if err != nil {
		return u, err
	}
	if c := r.declared; c != nil && c.To == to && c.By != r.fleet.LocalNode {
		return u, exit.New(exit.Input, c.String(), "on this machine, go on with: slipway upgrade node")
	}
	if err := r.chooseTarget(to); err != nil {
		return u, err
	}
	if r.change == nil {
		return Progress{Version: to, Finished: true}, nil
	}
	if err := prepare(ctx, r.fleet); err != nil {
		return u, err
	}
	if r.change.Begun.IsZero() {
		if err := rollout.Judge(ctx, r.fleet, append(r.rollout().Guards(), r.guardSameVersion)...); err != nil {
			return u, err
		}
	}
	err = step.Run(ctx, r.fleet, r.applySteps(heard, &u))
	return u, err
}

// Node upgrades this control plane to the version of the unfinished upgrade.
func (r *Upgrade) Node(ctx context.Context) (u Progress, err error) {
	heard, err := r.refresh(ctx)
	if err != nil {
		return u, err
	}
	if err := r.chooseTarget(""); err != nil {
		return u, err
	}
	if r.change == nil {
		return Progress{Version: r.fleet.Cluster.Kubernetes, Finished: true}, nil
	}
	if err := prepare(ctx, r.fleet); err != nil {
		return u, err
	}
	before, err := r.journal()
	if err != nil {
		return u, err
	}
	// An interrupted upgrade of this machine may continue without checks: they could fail on what it is about to repair.
	if goesOn := before.Unfinished() && before.To == r.change.To; heard && !goesOn && len(r.fleet.Machines[0].Changes) > 0 {
		if err := rollout.Judge(ctx, r.fleet, r.rollout().GuardMembers, r.rollout().GuardSkew, r.rollout().GuardCertificates, r.rollout().GuardDisk); err != nil {
			return u, err
		}
	}
	if err := r.fleet.Dir.Put(journal.VersionChangeFile, r.change); err != nil {
		return u, err
	}
	err = step.Run(ctx, r.fleet, r.nodeSteps(&u))
	return u, err
}

// prepare opens the bundle and finds out what will change here. It saves the certificates and the etcd membership, which this machine could
// lose otherwise.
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

// changeHere upgrades this machine, and waits until it is healthy enough for the next one to be upgraded.
func (r *Upgrade) changeHere(ctx context.Context) error {
	here := r.fleet.Machines[0]
	gate, err := install.NewHealthGate(ctx, r.fleet, here, event.Discard) // faults are reported when the machine is changed
	if err != nil {
		return err
	}
	if len(here.Changes) > 0 {
		err := r.fleet.EachStage("control-planes", []*fleet.Machine{here}, func(m *fleet.Machine, sink event.Sink) error { return r.rollout().RollControlPlane(ctx, m, sink) })
		if err != nil {
			return err
		}
	}
	return r.fleet.Stage("ready", func(sink event.Sink) error {
		ctx, cancel := r.fleet.WithTimeout(ctx)
		defer cancel()
		all := append(here.ReadyConditions(), gate.Conditions()...)
		if e := r.fleet.EndpointCondition(); e != nil {
			all = append(all, *e)
		}
		return wait.Wait(ctx, sink, all...)
	})
}

// recordChanged records that this machine has the new version, and finishes the upgrade if it was the last. It returns the progress.
func (r *Upgrade) recordChanged(ctx context.Context) (u Progress, err error) {
	j := *r.change
	j.Finished = time.Now().UTC().Truncate(time.Second)
	if err := declaration.SaveHere(r.fleet); err != nil {
		return u, err
	}
	if err := r.fleet.Dir.Put(journal.AppliedFile, journal.AppliedFrom(r.fleet.Cluster)); err != nil {
		return u, err
	}
	if err := r.fleet.Dir.Put(journal.VersionChangeFile, &j); err != nil {
		return u, err
	}
	client, err := r.fleet.AnyAPI(ctx)
	if err != nil {
		return u, err
	}
	if u, err = outdated(ctx, r.fleet, client, r.change.To); err != nil {
		return u, err
	}
	u.Changed = len(r.fleet.Machines[0].Changes) > 0
	if len(u.ControlPlanes)+len(u.Workers) > 0 {
		return u, nil
	}
	u.Finished, u.Changed = true, true
	return u, r.finish(ctx, client)
}
