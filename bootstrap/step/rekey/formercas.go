package rekey

import (
	"context"
	"crypto/x509"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// FormerCAsStep returns the step that ends the use of former CA certificates, once all machines have the current ones.
// Aggregated API servers stop trusting retired CAs, and Slipway's own pods restart if they have read another CA file.
// There is no step if the keys have never changed, or during a rotation.
func FormerCAsStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	return step.If(f.Certs.Serial() > 0 && f.Certs.Rotation().Phase == pki.NotRotating,
		step.New("former-cas", "Slipway's own pods restart if they still trust a former CA", func(ctx context.Context) error {
			return f.RunStage("former-cas", func(sink event.Sink) error {
				if err := DropRetiredCAs(ctx, f); err != nil {
					return err
				}
				return restartOwnPods(ctx, f, in, sink)
			})
		}))
}

// DropRetiredCAs makes aggregated API servers forget the CAs that rotations have retired. All API servers must run without
// them, or they add them again.
func DropRetiredCAs(ctx context.Context, f *fleet.Fleet) error {
	var retired []*x509.Certificate
	for _, r := range f.Certs.Retired() {
		retired = append(retired, pki.FindCertificates(r.Public)...)
	}
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return client.DropAuthenticationCAs(ctx, func(ca *x509.Certificate) bool { return pki.SharesKey(ca, retired) })
}

// restartOwnPods replaces the pods of Slipway's workloads that are older than the CA file. Most read it only once.
func restartOwnPods(ctx context.Context, f *fleet.Fleet, in *components.Input, sink event.Sink) error {
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	away := fleet.SkipDisconnected(f)
	var conditions []wait.Condition
	for _, o := range slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return !kube.IsWorkload(o) }) {
		conditions = append(conditions, wait.Condition{Name: kube.ID(o) + " has read the CA", Test: func(ctx context.Context) error {
			client, err := f.AnyAPI(ctx)
			if err != nil {
				return err
			}
			since, err := client.RootCASince(ctx, o.GetNamespace(), f.Certs.TrustBundle(pki.KubernetesCA))
			if err != nil {
				return err
			}
			return client.RestartPodsBefore(ctx, o, since, away)
		}})
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, conditions...)
}
