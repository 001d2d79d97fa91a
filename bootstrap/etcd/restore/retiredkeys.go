package restore

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/bootstrap/step/disruption"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/bootstrap/step/rekey"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// needsRetiredKeys reports whether the restored data may have Secrets that only a retired key can read.
func (r *Restore) needsRetiredKeys() bool {
	names := r.source.keyring.EncryptionKeys // nil for a bare snapshot, and before the first rotation
	return r.fleet.Certs.ReadsRetired() ||
		slices.ContainsFunc(r.fleet.Certs.RetiredEncryptionKeys(), func(k pki.EncryptionKey) bool {
			return names == nil || slices.Contains(names, k.Name)
		})
}

// reencryptSteps returns the steps that rewrite the restored Secrets with the key in use. They follow the wait for the
// cluster, because admission webhooks for Secrets must answer.
func (r *Restore) reencryptSteps() []plan.Step {
	f, rotation := r.fleet, r.fleet.Certs.Rotation()
	switched := rotation.Phase == pki.Issuing && slices.Contains(rotation.Keys, pki.KeyEncryption)
	return slices.Concat(
		step.If(switched || r.needsRetiredKeys(), step.New("reencrypt", "all Secrets are encrypted with the key in use",
			func(ctx context.Context) error { return rekey.Reencrypt(ctx, f) })),
		step.If(r.needsRetiredKeys(), step.New("retire", "API servers restart one by one, without the retired encryption keys",
			r.dropRetiredKeys, fleet.Names(f.ControlPlanes())...)),
	)
}

// setReadsRetired changes the keyring with [pki.Set.SetReadsRetired], saves it, and updates the desired state.
func (r *Restore) setReadsRetired(ctx context.Context, reads bool) (err error) {
	if !r.fleet.Certs.SetReadsRetired(reads) {
		return nil
	}
	if err := r.fleet.Dir.Save(r.fleet.Certs); err != nil {
		return err
	}
	r.desired, err = desired.Read(ctx, r.fleet, r.desired.Members)
	return err
}

// dropRetiredKeys takes the retired encryption keys from the API servers. A restore that is interrupted here hands them
// out once more, and rewrites the Secrets again.
func (r *Restore) dropRetiredKeys(ctx context.Context) error {
	if err := r.setReadsRetired(ctx, false); err != nil {
		return err
	}
	for _, m := range r.fleet.ControlPlanes() {
		err := r.fleet.RunParallelStage("retire", []*fleet.Machine{m}, func(m *fleet.Machine, sink event.Sink) error {
			if err := desired.Compare(ctx, r.desired, m); err != nil {
				return err
			}
			// The restored workloads may be broken, and no apply can repair them until the restore has ended.
			d := &disruption.Disruption{Fleet: r.fleet, Machine: m, NoGate: true, Do: func(ctx context.Context) error {
				if err := m.Agent.Converge(ctx, m.State, sink); err != nil {
					return err
				}
				return install.WaitControlPlane(ctx, m, install.GateTimeout(r.fleet), sink)
			}}
			return d.Run(ctx, sink)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// formerCAsStep returns the step that restarts those of Slipway's pods which have read a former CA from the restored data.
// Its failure is only a warning: the pods work, and no apply can repair a cluster until the restore has ended. A restore
// by hand waits for no worker, and has no such step.
func (r *Restore) formerCAsStep() []plan.Step {
	steps := step.If(r.fleet.LocalNode == "" && r.mayPredateRotation(), rekey.FormerCAsStep(r.fleet, r.desired))
	for i, s := range steps {
		steps[i].Run = func(ctx context.Context) error {
			if err := s.Run(ctx); err != nil && ctx.Err() == nil {
				fleet.Warn(r.fleet.Sink, "some of Slipway's pods may trust a retired CA until they restart: "+err.Error())
			}
			return ctx.Err()
		}
	}
	return steps
}
