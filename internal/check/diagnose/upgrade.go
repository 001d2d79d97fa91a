package diagnose

import "github.com/slipway/slipway/internal/client/kube"

// checkUpgrade finds what would stop the next upgrade.
func checkUpgrade(e *Evidence) (out []*finding) {
	for _, b := range e.Budgets.Items {
		if why := kube.StuckBudgetReason(b); why != "" {
			out = append(out, advice(symptom.of(""), "PodDisruptionBudget %s blocks every drain", id(&b)).seen(why).
				fix("run more replicas, or: kubectl -n %s edit pdb %s", b.Namespace, b.Name))
		}
	}
	if len(e.Usage.RemovedAPIs) > 0 {
		out = append(out, advice(remark.of(""), "clients use APIs that the next version of Kubernetes removes").seen(e.Usage.RemovedAPIs...).
			fix("update them; the audit log marks their requests with k8s.io/removed-release"))
	}
	return out
}
