package status

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/client/kube"
)

const (
	// aggregatorDelay is how long the API servers may take to notice that an APIService works again.
	aggregatorDelay = time.Minute

	askDoctor = "if that lasts, slipway doctor names the cause"
)

// failingWorkloads warns of workloads that are not ready. They do not degrade the cluster, because any tenant
// could then change the exit code of status. Those that have only just begun to fail are settling.
func failingWorkloads(o *kube.Overview, away []string, now time.Time) (problems []check.Problem, settling []string) {
	lasting, recent := o.FailingWorkloads(now, check.GracePeriod, away)
	if lasting != "" {
		problems = append(problems, check.Problem{
			Topic: check.TopicWorkloads, What: "some workloads are not ready", Evidence: []string{sanitize.Line(lasting)},
			Remedy: askDoctor, Warning: true,
		})
	}
	if recent != "" {
		settling = append(settling, sanitize.Line("some workloads are not ready yet: "+recent))
	}
	return problems, settling
}

// unavailableAPIs reports the aggregated APIs that are unavailable. One of them is enough to block the deletion of every
// namespace. If the API's Service exists, the problem is only a warning while a machine is away, or while the API's
// server may just have started. An API that has only just become unavailable is settling.
func unavailableAPIs(
	apis []kube.APIService, o *kube.Overview, away []string, now time.Time,
) (problems []check.Problem, settling []string) {
	for _, a := range apis {
		c := a.Unavailable()
		if c == nil {
			continue
		}
		if now.Sub(c.LastTransitionTime.Time) < check.GracePeriod {
			settling = append(settling, sanitize.Line("APIService "+a.Metadata.Name+" is not available yet"))
			continue
		}
		justStarted := slices.ContainsFunc(o.Pods.Items, func(p corev1.Pod) bool {
			return p.Namespace == a.Spec.Service.Namespace && kube.WhyNotReady(&p) == "" &&
				p.Spec.RestartPolicy == corev1.RestartPolicyAlways && now.Sub(kube.ReadinessChanged(&p)).Abs() < aggregatorDelay
		})
		problems = append(problems, check.Problem{
			Topic:    check.TopicWorkloads,
			What:     sanitize.Line("APIService " + a.Metadata.Name + " is unavailable, so namespaces cannot be deleted"),
			Evidence: []string{sanitize.Line(c.Message)},
			Remedy:   askDoctor,
			Warning:  c.Reason != "ServiceNotFound" && (justStarted || len(away) > 0),
		})
	}
	return problems, settling
}
