// Package rekey has the steps that follow a change of the cluster's keys: storing the keyring, encrypting Secrets anew, and
// removing former CAs from where Kubernetes keeps them. See docs/decisions/0083-a-rotation-is-three-applies.md.
package rekey

import (
	"context"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
)

// PublishStep returns the step that writes the keyring of in to the control planes that lack it, and then saves the keys in
// the state directory. It comes before any use of those keys, so that whoever continues an interrupted run finds them.
// There is no step if all have the keyring.
func PublishStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	lacking := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.HasKeyring() || m.Facts.Cluster == "" // a new machine gets it with the rest
	})
	return step.If(len(lacking) > 0 && in.KeyringFile() != nil, step.New("keys", "the control planes store the keys", func(ctx context.Context) error {
		if err := f.RunParallelStage("keys", lacking, func(m *fleet.Machine, sink event.Sink) error {
			only := m.State
			only.Partial, only.Resources = true, in.KeyringFile()
			return m.Agent.Converge(ctx, only, sink)
		}); err != nil {
			return err
		}
		return f.Dir.Save(f.Certs)
	}, fleet.Names(lacking)...))
}
