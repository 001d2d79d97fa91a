package diagnose

import (
	"fmt"
	"time"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

func checkAPIServices(e *Evidence) (out []*finding) {
	for _, a := range e.APIServices.Items {
		for _, c := range a.Status.Conditions {
			if c.Type != "Available" || c.Status == metav1.ConditionTrue {
				continue
			}
			at := a.Spec.Service
			f := failure(apiService.of(a.Metadata.Name), "APIService %s is unavailable", a.Metadata.Name).seen(c.Reason+": "+c.Message).
				since(c.LastTransitionTime.Time).maybeFrom(service.of(at.Namespace+"/"+at.Name), paths.of(anyOne)).
				fix("slipway doctor service %s -n %s; if it is gone for good: kubectl delete apiservice %s", word(at.Name), word(at.Namespace), a.Metadata.Name)
			if s := find(e.Services.Items, at.Namespace, at.Name); s != nil {
				f.maybeFrom(configOf(s)...)
				for _, p := range newServiceCase(e, s).all {
					f.maybeFrom(readiness.of(p.Spec.NodeName))
				}
			}
			out = append(out, f)
		}
	}
	return out
}
