package diagnose

import (
	"fmt"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/internal/check/status"
)

// slowWebhook is the mean time of a call from which users notice it.
const slowWebhook = time.Second

func checkWebhooks(e *Evidence) (out []*finding) {
	for _, c := range e.Validating.Items {
		for _, w := range c.Webhooks {
			out = append(out, checkWebhook(e, "validatingwebhookconfiguration "+c.Name, w.Name, w.ClientConfig.Service, w.FailurePolicy)...)
		}
	}
	for _, c := range e.Mutating.Items {
		for _, w := range c.Webhooks {
			out = append(out, checkWebhook(e, "mutatingwebhookconfiguration "+c.Name, w.Name, w.ClientConfig.Service, w.FailurePolicy)...)
		}
	}
	return out
}

func checkWebhook(e *Evidence, object, name string, at *admissionv1.ServiceReference, policy *admissionv1.FailurePolicyType) []*finding {
	f := failure(webhook.of(name), "the admission webhook %s fails", name).seen("it belongs to "+object).
		fix("repair its server; if that is gone for good: kubectl delete %s", object)
	if ptr.Deref(policy, admissionv1.Fail) == admissionv1.Ignore {
		f.Warning = true
	}
	if at != nil {
		f.maybeFrom(service.of(at.Namespace+"/"+at.Name), paths.of(anyOne))
		if s := find(e.Services.Items, at.Namespace, at.Name); s == nil {
			return []*finding{f.seen("its Service " + at.Namespace + "/" + at.Name + " does not exist")}
		} else if s.Spec.ExternalName == "" && !hasEndpoints(e, at.Namespace, at.Name) {
			return []*finding{f.seen("its Service " + id(s) + " has no ready endpoint")}
		}
	}
	for _, p := range ptr.Deref(e.Status, status.Status{}).Problems {
		if p.Webhook == name {
			return []*finding{f.seen(p.Message())}
		}
	}
	if took := e.Usage.Webhooks[name]; took >= slowWebhook {
		f.Warning, f.What = true, "the admission webhook "+name+" is slow"
		f.fix("give its server more processor time, or narrow its rules: kubectl edit %s", object)
		return []*finding{f.seen(fmt.Sprintf("a call takes %s on average", took.Round(100*time.Millisecond)))}
	}
	return nil
}
