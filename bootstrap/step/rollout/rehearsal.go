package rollout

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/backup/verify"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/internal/plan"
)

// Rehearse starts a copy of the control plane with the new programs and the settings of in, and foresees the rollback.
// The result is nil unless this run begins an upgrade to the next minor version of Kubernetes or etcd. It needs an API server.
func (r *Rollout) Rehearse(ctx context.Context, in *components.Input) (*plan.Rehearsal, error) {
	from, to := r.Via.Cluster.Kubernetes, r.Via.Cluster.Kubernetes
	if r.Change != nil {
		from = r.Change.From
	}
	isMinor := !kubeversion.SameMinor(from, to) || r.Etcd.begins() && !r.Etcd.GoesBack()
	if r.Via.Rehearser == nil || !isMinor || r.Change != nil && !r.beginsUpgrade() {
		return nil, nil
	}
	settings, err := in.Rehearsal()
	if err != nil {
		return nil, err
	}
	found := &plan.Rehearsal{From: from, To: to, Omitted: settings.Omitted, Rollback: plan.UnknownRollback}
	err = r.Via.RunStage("rehearsal", func(sink event.Sink) error {
		old, err := r.Via.API().StorageFormats(ctx)
		if err != nil {
			return err
		}
		obstacles, err := r.Via.Rehearser.Settings(ctx, r.rehearsalOptions(sink), in, old)
		if _, hasNoPlace := errors.AsType[*verify.NoPlaceError](err); hasNoPlace {
			found.Skipped = err.Error()
			return context.Cause(ctx)
		}
		if err != nil {
			found.Failed = err.Error()
			return r.judge(ctx, err)
		}
		found.Foresee(obstacles)
		if found.ReadsData = !verify.UsesKMS(in.FlagFiles.Encryption); !found.ReadsData {
			found.Omitted = append(found.Omitted, verify.NeedsKMS)
		}
		return nil
	})
	return found, err
}

// rehearsalStep returns the step that reads the snapshot with the new programs, and then calls begin.
func (r *Rollout) rehearsalStep(snapshot *string, begin func() error) []plan.Step {
	const does = "a copy of every object is read with the new programs, on this computer"
	return step.Stage(r.Via, "rehearsal", does, func(ctx context.Context, sink event.Sink) error {
		o := r.rehearsalOptions(sink)
		o.Path, o.Certs, o.Quota = *snapshot, r.Via.Certs, r.Via.Cluster.Etcd.QuotaBytes
		report, failed := r.Via.Rehearser.Data(ctx, o)
		if err := r.judge(ctx, failed); err != nil {
			return err
		}
		if failed != nil {
			event.Warn(sink, "the upgrade begins although the stored objects could not be read on a copy: "+failed.Error())
			return begin()
		}
		for _, what := range report.Unverified {
			event.Warn(sink, "the rehearsal could not show "+what)
		}
		return begin()
	})
}

// judge returns the error with which a failed rehearsal stops the upgrade, or nil if that goes on.
func (r *Rollout) judge(ctx context.Context, failed error) error {
	_, hasNoPlace := errors.AsType[*verify.NoPlaceError](failed)
	if failed == nil || hasNoPlace || r.Via.AcceptsFailedRehearsal || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return exit.Unfit("", fmt.Sprintf("the upgrade has failed in the rehearsal, and nothing was changed: %v", failed),
		"correct that, and run the command again. To upgrade all the same, add `--accept failed-rehearsal`")
}

func (r *Rollout) rehearsalOptions(sink event.Sink) verify.Options {
	o := verify.Options{Sink: sink, FindBundle: func(string) (*bundle.Bundle, error) {
		b, err := r.Via.Bundles.Local()
		if err != nil {
			return nil, err
		}
		return bundle.OpenTrusted(b.Path(), r.Via.TrustedBundles) // the rehearsal closes it
	}}
	if r.Via.LocalNode != "" { // its /tmp may be in memory, or forbid programs
		o.Temp = layout.Home
	}
	return o
}
