package rekey

import (
	"context"
	"fmt"
	"slices"
	"strings"

	admission "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/slipway/slipway/internal/client/kube"
)

// admissionRemedy returns the remedy if Secrets cannot be written: commands that remove the policies and webhooks which
// see such writes. kubectl is the command that runs kubectl. It changes nothing.
//
// No webhook is asked about its own removal, and nothing is asked about that of a policy. But a policy can protect a
// webhook, so policies go first. A finalizer keeps either in effect, so finalizers go before that.
// https://github.com/kubernetes/apiserver/blob/v0.37.3/pkg/admission/plugin/policy/generic/plugin.go (admissionResources)
func admissionRemedy(ctx context.Context, client *kube.Client, kubectl string) string {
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
			kubectl+" patch "+names+` --type=merge -p '{"metadata":{"finalizers":null}}'`,
			kubectl+" delete --ignore-not-found "+names)
	}
	if len(commands) == 0 {
		return "no webhook or policy sees writes of Secrets. slipway status shows what is wrong with the API; then run the command again"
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
		list, err := client.Resource(admission.SchemeGroupVersion.WithResource(kind), "").List(ctx, metav1.ListOptions{})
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
