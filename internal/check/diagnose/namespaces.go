package diagnose

import (
	"strings"

	corev1 "k8s.io/api/core/v1"
)

func checkNamespaces(e *Evidence) (out []*finding) {
	for _, n := range e.Namespaces.Items {
		if n.DeletionTimestamp == nil {
			continue
		}
		f := failure(symptom.of(""), "namespace %s stays Terminating", n.Name).since(n.DeletionTimestamp.Time).maybeFrom(controllers.of("")).
			seen("it was deleted "+e.ago(n.DeletionTimestamp.Time), labelled("its finalizers", strings.Join(n.Finalizers, ", "))).
			fix("start the controller that removes the finalizers; kubectl describe namespace %s shows what is left", n.Name)
		for _, c := range n.Status.Conditions {
			if c.Status != corev1.ConditionTrue {
				continue
			}
			if f.seen(c.Message); c.Type == corev1.NamespaceDeletionDiscoveryFailure {
				f.maybeFrom(apiService.of(anyOne))
			}
		}
		for i := range e.Pods.Items {
			if p := &e.Pods.Items[i]; p.Namespace == n.Name && p.DeletionTimestamp != nil {
				f.since(p.DeletionTimestamp.Time).maybeFrom(workloadOf(p))
			}
		}
		out = append(out, f)
	}
	return out
}
