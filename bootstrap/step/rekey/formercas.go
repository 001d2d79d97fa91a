package rekey

import (
	"context"
	"crypto/x509"
	"slices"
	"time"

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
// Aggregated API servers stop trusting retired CAs, the access list loses what it has inherited from them, and
// Slipway's own pods restart if they have read another CA file.
// There is no step if the keys have never changed, or while a rotation still accepts old CAs.
func FormerCAsStep(f *fleet.Fleet, in *components.Input) []plan.Step {
	rotation := f.Certs.Rotation()
	finished := rotation.Phase == pki.NotRotating
	finishedExceptEncryption := rotation.OnlyEncryption() && len(f.Certs.Retired()) > 0
	return step.If(f.Certs.Serial() > 0 && (finished || finishedExceptEncryption),
		step.New("former-cas", "Slipway's own pods restart if they still trust a former CA", func(ctx context.Context) error {
			return f.RunStage("former-cas", func(sink event.Sink) error {
				if err := DropRetiredCAs(ctx, f); err != nil {
					return err
				}
				if err := settleAccessList(ctx, f); err != nil {
					return err
				}
				return fleet.Overrule(ctx, f, restartOwnPods(ctx, f, in, sink))
			})
		}))
}

// DropRetiredCAs makes aggregated API servers forget the CAs that rotations have retired, and those of the grants that have
// ended with them. All API servers must run without them, or they add them again.
func DropRetiredCAs(ctx context.Context, f *fleet.Fleet) error {
	if len(f.Certs.Retired()) == 0 {
		return nil
	}
	trusted := pki.FindCertificates(f.Certs.Access.ClientCAs(f.Certs.TrustBundle(pki.KubernetesCA)))
	trusted = append(trusted, pki.FindCertificates(f.Certs.TrustBundle(pki.FrontProxyCA))...)
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return err
	}
	return client.DropAuthenticationCAs(ctx, func(ca *x509.Certificate) bool { return !pki.SharesKey(ca, trusted) })
}

// settleAccessList ends the entries that the access list has inherited from a retired CA. They stay while a machine is
// skipped: its kubelet may trust that CA, and asks the API servers whether a certificate is revoked.
func settleAccessList(ctx context.Context, f *fleet.Fleet) error {
	if !f.Certs.Access.HasInherited() || len(fleet.SkipDisconnected(f)) > 0 {
		return nil
	}
	f.Certs.Access = f.Certs.Access.Settle(time.Now())
	if _, err := f.Certs.EnsureAdmin(f.Cluster, time.Now()); err != nil { // it may have its first name again
		return err
	}
	if err := fleet.PublishAccessList(ctx, f); err != nil {
		return err
	}
	return f.Dir.Save(f.Certs)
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
