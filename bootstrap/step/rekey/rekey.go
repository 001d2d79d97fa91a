// Package rekey has the steps that follow a change of the cluster's keys: storing the keyring, encrypting Secrets anew, and
// removing former CAs from where Kubernetes keeps them. See docs/design/security.md#key-rotation.
package rekey

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	admission "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config/flagfile"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/pki"
)

// PublishStep returns the step that writes the keyring of in to the control planes that lack it, and then saves the keys in
// the state directory. It comes before any use of those keys, so that the next run finds them after an interruption.
// There is no step if all have the keyring.
func PublishStep(via *reach.Reach, in *components.Input) []plan.Step {
	lacking := slices.DeleteFunc(via.ControlPlanes(), func(m *reach.Machine) bool {
		return m.HasKeyring() || m.Facts.Cluster == "" // a new machine gets it with the rest
	})
	does := "the control planes store the keys"
	if phase := via.Certs.Rotation().Phase; phase != pki.NotRotating {
		does += " of the phase " + string(phase)
	}
	return step.If(len(lacking) > 0 && in.Certs.Keyring() != nil, step.New("keys", does, func(ctx context.Context) error {
		if err := reach.Overrule(ctx, via, withdrawOfferedKeys(ctx, via)); err != nil {
			return err
		}
		if err := via.RunParallelStage("keys", lacking, func(m *reach.Machine, sink event.Sink) error {
			only := m.State
			only.Partial, only.Resources = true, in.KeyringFiles()
			return m.Converge(ctx, only, sink)
		}); err != nil {
			return err
		}
		return via.Dir.Save(via.Certs)
	}, reach.Names(lacking)...))
}

// withdrawOfferedKeys deletes the keys that slipway token create --print-join-command has offered to new control planes. One that joined with
// them would have those of a former phase. It does nothing if no rotation has ever begun, or if no API server answers.
func withdrawOfferedKeys(ctx context.Context, via *reach.Reach) error {
	if via.Certs.Rotation().Phase == pki.NotRotating && len(via.Certs.Retired()) == 0 {
		return nil
	}
	err := via.API().Typed.CoreV1().Secrets(metav1.NamespaceSystem).Delete(ctx, layout.CertificatesSecret, metav1.DeleteOptions{})
	if errors.Is(err, kube.ErrNoAPI) { // an apply must repair a cluster that is down, and the offer ends after two hours
		return nil
	}
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete the Secret kube-system/%s: %w", layout.CertificatesSecret, err)
	}
	return nil
}

// FormerCAsStep returns the step that ends the use of former CA certificates, once all machines have the current ones.
// Aggregated API servers stop trusting retired CAs, the access list loses what it has inherited from them, and
// Slipway's own pods restart if they have read another CA file.
// There is no step if the keys have never changed, or while a rotation still accepts old CAs.
func FormerCAsStep(via *reach.Reach, in *components.Input) []plan.Step {
	rotation := via.Certs.Rotation()
	finished := rotation.Phase == pki.NotRotating
	finishedExceptEncryption := rotation.OnlyEncryption() && len(via.Certs.Retired()) > 0
	return step.If(via.Certs.Serial() > 0 && (finished || finishedExceptEncryption),
		step.New("former-cas", "Slipway's own pods restart if they still trust a former CA", func(ctx context.Context) error {
			return via.RunStage("former-cas", func(sink event.Sink) error {
				if err := DropRetiredCAs(ctx, via); err != nil {
					return err
				}
				if err := settleAccessList(ctx, via); err != nil {
					return err
				}
				return reach.Overrule(ctx, via, restartOwnPods(ctx, via, in, sink))
			})
		}))
}

// DropRetiredCAs makes aggregated API servers forget the CAs that rotations have retired, and those of the grants that have
// ended with them. All API servers must run without them, or they add them again.
func DropRetiredCAs(ctx context.Context, via *reach.Reach) error {
	if len(via.Certs.Retired()) == 0 {
		return nil
	}
	trusted := pki.FindCertificates(via.Certs.Access.ClientCAs(via.Certs.TrustBundle(pki.KubernetesCA)))
	trusted = append(trusted, pki.FindCertificates(via.Certs.TrustBundle(pki.FrontProxyCA))...)
	return via.API().DropAuthenticationCAs(ctx, func(ca *x509.Certificate) bool { return !pki.SharesKey(ca, trusted) })
}

// settleAccessList ends the entries that the access list has inherited from a retired CA. They stay while a machine is
// skipped: its kubelet may trust that CA, and asks the API servers whether a certificate is revoked.
func settleAccessList(ctx context.Context, via *reach.Reach) error {
	if !via.Certs.Access.HasInherited() || len(reach.SkipDisconnected(via)) > 0 {
		return nil
	}
	via.Certs.Access = via.Certs.Access.Settle(time.Now())
	if _, err := via.Certs.EnsureAdmin(via.Cluster, time.Now()); err != nil { // it may have its first name again
		return err
	}
	if err := keys.PublishAccessList(ctx, via); err != nil {
		return err
	}
	return via.Dir.Save(via.Certs)
}

// restartOwnPods replaces the pods of Slipway's workloads that are older than the CA file. Most read it only once.
func restartOwnPods(ctx context.Context, via *reach.Reach, in *components.Input, sink event.Sink) error {
	objects, err := in.Objects()
	if err != nil {
		return err
	}
	away := reach.SkipDisconnected(via)
	var conditions []wait.Condition
	for _, o := range slices.DeleteFunc(objects, func(o *unstructured.Unstructured) bool { return !kube.IsWorkload(o) }) {
		conditions = append(conditions, wait.Condition{Name: kube.ID(o) + " has read the CA", Test: func(ctx context.Context) error {
			client := via.API()
			since, err := client.RootCASince(ctx, o.GetNamespace(), via.Certs.TrustBundle(pki.KubernetesCA))
			if err != nil {
				return err
			}
			return client.RestartPodsBefore(ctx, o, since, away)
		}})
	}
	ctx, cancel := via.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, conditions...)
}

// Reencrypt stores every Secret again with the key that API servers write with. It then checks in etcd that no object
// needs another key of via.Certs. All API servers must run with those keys. It can be repeated.
func Reencrypt(ctx context.Context, via *reach.Reach) error {
	return via.RunStage("encrypt", func(sink event.Sink) error {
		client := via.API()
		if err := client.RewriteSecrets(ctx, sink); err != nil {
			return exit.Wrap(err).WithRemedy(admissionRemedy(ctx, client))
		}
		if _, own := via.Cluster.Files[layout.APIServer][flagfile.Encryption]; own {
			// The operator's keys may have the same names as ours. The API servers keep reading with all of ours.
			event.Warn(via.Sink, "the keys in your file for "+flagfile.Encryption+" are not replaced: see docs/manual/files.md")
			return nil
		}
		for _, old := range via.Certs.EncryptionKeys()[1:] {
			key, err := desired.FindEncrypted(ctx, via, "secretbox:v1:"+old.Name+":")
			if err != nil {
				return fmt.Errorf("look for objects with the old encryption key: %w", err)
			}
			if key != "" {
				return exit.New(exit.Failed, fmt.Sprintf("%q is still encrypted with the old key", key), "run the command again")
			}
		}
		return nil
	})
}

// admissionRemedy returns the remedy if Secrets cannot be written: commands that remove the policies and webhooks which
// see such writes. It changes nothing.
//
// No webhook is asked about its own removal, and nothing is asked about that of a policy. But a policy can protect a
// webhook, so policies go first. A finalizer keeps either in effect, so finalizers go before that.
// https://github.com/kubernetes/apiserver/blob/v0.37.3/pkg/admission/plugin/policy/generic/plugin.go (admissionResources)
func admissionRemedy(ctx context.Context, client *kube.Client) string {
	const general = "repair or remove the webhook or policy that refuses it, and run the command again"
	webhookResources := []string{"mutatingwebhookconfigurations", "validatingwebhookconfigurations"}
	policyResources := []string{"mutatingadmissionpolicies", "validatingadmissionpolicies"}
	watched := []string{"secrets"}
	webhooks, err := findInterceptors(ctx, client, webhookResources, watched)
	if err != nil {
		return fmt.Sprintf("%s (%v)", general, err)
	}
	if len(webhooks) > 0 {
		watched = append(watched, webhookResources...)
	}
	policies, err := findInterceptors(ctx, client, policyResources, watched)
	if err != nil {
		return fmt.Sprintf("%s (%v)", general, err)
	}
	var commands []string
	for _, objects := range [][]string{policies, webhooks} {
		if len(objects) == 0 {
			continue
		}
		if len(commands) > 0 {
			commands = append(commands, "sleep 3") // API servers need a moment to forget a policy
		}
		names := strings.Join(objects, " ")
		commands = append(commands,
			"`slipway kubectl patch "+names+" --type=merge -p '{\"metadata\":{\"finalizers\":null}}'`",
			"`slipway kubectl delete --ignore-not-found "+names+"`")
	}
	if len(commands) == 0 {
		return "no webhook or policy sees writes of Secrets. `slipway status` shows what is wrong with the API; then run the command again"
	}
	return general + ". This removes all that can refuse it, so leave out those that you trust:\n    " + strings.Join(commands, "\n    ")
}

// interceptor has the rules of a webhook configuration or of an admission policy.
type interceptor struct {
	Webhooks []struct {
		Rules []admission.Rule `json:"rules"`
	} `json:"webhooks"`
	Spec struct {
		MatchConstraints struct {
			ResourceRules []admission.Rule `json:"resourceRules"`
		} `json:"matchConstraints"`
	} `json:"spec"`
}

// sees reports whether a rule of i may match one of resources. Each must be "secrets", or a resource of admission.
func (i interceptor) sees(resources []string) bool {
	rules := i.Spec.MatchConstraints.ResourceRules
	for _, w := range i.Webhooks {
		rules = append(rules, w.Rules...)
	}
	return slices.ContainsFunc(rules, func(r admission.Rule) bool {
		inGroup := slices.ContainsFunc(r.APIGroups, func(g string) bool { return g == "*" || g == "" || g == admission.GroupName })
		return inGroup && slices.ContainsFunc(r.Resources, func(pattern string) bool {
			resource, _, _ := strings.Cut(pattern, "/")
			return resource == "*" || slices.Contains(resources, resource)
		})
	})
}

// findInterceptors returns the objects of the admission resources in kinds whose rules match one of watched. Each is
// "RESOURCE/NAME", and safe as a word of a shell.
func findInterceptors(ctx context.Context, client *kube.Client, kinds, watched []string) (found []string, err error) {
	for _, kind := range kinds {
		list, err := kube.List(ctx, client.Resource(admission.SchemeGroupVersion.WithResource(kind), ""), metav1.ListOptions{})
		if apierrors.IsNotFound(err) { // mutating policies are newer than some supported versions
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", kind, err)
		}
		for _, o := range list.Items {
			var i interceptor
			if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, &i); err != nil {
				return nil, fmt.Errorf("read %s: %w", kind, err)
			}
			if i.sees(watched) && len(validation.IsDNS1123Subdomain(o.GetName())) == 0 {
				found = append(found, kind+"/"+o.GetName())
			}
		}
	}
	return found, nil
}
