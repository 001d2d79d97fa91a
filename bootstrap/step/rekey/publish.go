// Package rekey has the steps that follow a change of the cluster's keys: storing the keyring, encrypting Secrets anew, and
// removing former CAs from where Kubernetes keeps them. See docs/decisions/0083-a-rotation-is-three-applies.md.
package rekey

import (
	"context"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// PublishStep returns the step that writes the keyring of in to the control planes that lack it, and then saves the keys in
// the state directory. It comes before any use of those keys, so that the next run finds them after an interruption.
// There is no step if all have the keyring.
func PublishStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	lacking := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool {
		return m.HasKeyring() || m.Facts.Cluster == "" // a new machine gets it with the rest
	})
	does := "the control planes store the keys"
	if phase := f.Certs.Rotation().Phase; phase != pki.NotRotating {
		does += " of the phase " + string(phase)
	}
	return step.If(len(lacking) > 0 && in.KeyringFile() != nil, step.New("keys", does, func(ctx context.Context) error {
		if err := fleet.Overrule(ctx, f, withdrawOfferedKeys(ctx, f)); err != nil {
			return err
		}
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

// withdrawOfferedKeys deletes the keys that slipway join-command has offered to new control planes. One that joined with
// them would have those of a former phase. It does nothing if no rotation has ever begun, or if no API server answers.
func withdrawOfferedKeys(ctx context.Context, f *fleet.Fleet) error {
	if f.Certs.Rotation().Phase == pki.NotRotating && len(f.Certs.Retired()) == 0 {
		return nil
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return nil //nolint:nilerr // an apply must repair a cluster that is down, and the offer ends after two hours
	}
	err = client.Typed.CoreV1().Secrets(metav1.NamespaceSystem).Delete(ctx, layout.CertificatesSecret, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete the Secret kube-system/%s: %w", layout.CertificatesSecret, err)
	}
	return nil
}
