package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

const (
	recentFailure = time.Hour // how long a failed Job is reported
	mostPerKind   = 20        // findings about Jobs, and about autoscalers
)

// checkControllers finds workloads whose pods are not even created.
func checkControllers(e *Evidence) (out []*finding) {
	refused := func(title string, o metav1.Object, why string) {
		if why == "" {
			return
		}
		f := failure(workload.of(id(o)), "%s %s cannot create pods", title, id(o)).seen(why).maybeFrom(configOf(o)...).
			fix("change its pods, or what refuses them: `kubectl -n %s describe %s %s`", o.GetNamespace(), strings.ToLower(title), o.GetName())
		if strings.Contains(why, "failed calling webhook") {
			f.maybeFrom(webhook.of(anyOne))
		}
		out = append(out, f)
	}
	for _, d := range e.Deployments.Items {
		before := len(out)
		for _, c := range d.Status.Conditions {
			if c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue || c.Reason == "ReplicaSetCreateError" {
				refused("Deployment", &d, c.Message)
			}
		}
		if len(out) == before {
			out = append(out, checkProgress(&d)...)
		}
	}
	for _, s := range e.StatefulSets.Items {
		if s.Status.Replicas < ptr.Deref(s.Spec.Replicas, 1) {
			refused("StatefulSet", &s, e.lastWarning(&s, "FailedCreate"))
		}
	}
	for _, d := range e.DaemonSets.Items {
		if d.Status.CurrentNumberScheduled < d.Status.DesiredNumberScheduled {
			refused("DaemonSet", &d, e.lastWarning(&d, "FailedCreate"))
		}
	}
	for _, j := range e.Jobs.Items {
		if j.Status.Active == 0 && len(j.Status.Conditions) == 0 {
			refused("Job", &j, e.lastWarning(&j, "FailedCreate"))
		}
	}
	return out
}

// checkProgress finds a Deployment whose last change has no effect, although nothing refuses its pods.
func checkProgress(d *appsv1.Deployment) []*finding {
	wanted := ptr.Deref(d.Spec.Replicas, 1)
	replicas := fmt.Sprintf("it asks for %d pods, has %d, and %d of them are up to date", wanted, d.Status.Replicas, d.Status.UpdatedReplicas)
	switch {
	case d.DeletionTimestamp != nil, len(d.ManagedFields) == 0: // only the managed fields say when it was changed
	case d.Spec.Paused && d.Status.UpdatedReplicas < wanted:
		return []*finding{advice(symptom.of(""), "the rollout of Deployment %s is paused", id(d)).seen(replicas).
			fix("`kubectl -n %s rollout resume deployment %s`", d.Namespace, d.Name)}
	case d.Status.ObservedGeneration < d.Generation, d.Status.Replicas < wanted && d.Spec.Strategy.RollingUpdate != nil:
		return []*finding{failure(symptom.of(""), "no controller acts on Deployment %s", id(d)).seen(replicas).since(lastWrite(d)).
			maybeFrom(workload.of(id(d)), controllers.of(""), controllerRoles, controllerManager.of(anyOne)).
			fix("`kubectl -n kube-system logs -l component=kube-controller-manager --prefix`")}
	}
	return nil
}

// lastWrite returns when the spec or the status of o was last changed.
func lastWrite(o metav1.Object) time.Time {
	times := []time.Time{o.GetCreationTimestamp().Time}
	for _, entry := range o.GetManagedFields() {
		times = append(times, ptr.Deref(entry.Time, metav1.Time{}).Time)
	}
	return slices.MaxFunc(times, time.Time.Compare)
}

// checkRejectedPods finds workloads whose pods a kubelet rejects or evicts again and again. Such pods have ended, so
// [checkPods] leaves them out.
func checkRejectedPods(e *Evidence) (out []*finding) {
	count := map[part]int{}
	for i := range e.Pods.Items {
		p := podCase{e, &e.Pods.Items[i]}
		if p.Status.Phase != corev1.PodFailed || p.Status.Reason == "" || e.age(p.CreationTimestamp.Time) > 2*time.Minute {
			continue
		}
		if count[workloadOf(p.Pod)]++; count[workloadOf(p.Pod)] == 2 {
			on := p.Spec.NodeName
			out = append(out, p.fails("is rejected or evicted by %s", on).seen(p.Status.Reason+": "+p.Status.Message).
				maybeFrom(pressure.of(on), kubelet.of(on)))
		}
	}
	return out
}

// checkJobs warns of the Jobs that have given up within the last hour.
func checkJobs(e *Evidence) (out []*finding) {
	for _, j := range e.Jobs.Items {
		for _, c := range j.Status.Conditions {
			if c.Type != batchv1.JobFailed || c.Status != corev1.ConditionTrue || e.age(c.LastTransitionTime.Time) > recentFailure {
				continue
			}
			out = append(out, advice(symptom.of(""), "Job %s has failed", id(&j)).seen(c.Reason+": "+c.Message).
				fix("`kubectl -n %s logs job/%s`", j.Namespace, j.Name))
		}
	}
	return out[:min(len(out), mostPerKind)]
}

// checkAutoscalers finds the HorizontalPodAutoscalers that cannot scale. One whose target has no replicas is off by design.
// New pods have no metrics at first, so the finding is only a warning for five minutes.
func checkAutoscalers(e *Evidence) (out []*finding) {
	for _, a := range e.Autoscalers.Items {
		for _, c := range a.Status.Conditions {
			needed := c.Type == autoscalingv2.AbleToScale || c.Type == autoscalingv2.ScalingActive
			if needed && c.Status == corev1.ConditionFalse && c.Reason != "ScalingDisabled" {
				f := failure(symptom.of(""), "HorizontalPodAutoscaler %s cannot scale", id(&a)).
					seen(c.Reason+": "+c.Message).since(c.LastTransitionTime.Time).
					maybeFrom(apiService.of(anyOne), cfg.of("metrics"), workload.of(a.Namespace+"/"+a.Spec.ScaleTargetRef.Name)).
					fix("correct its target or its metrics: `kubectl -n %s edit hpa %s`", a.Namespace, a.Name)
				f.Warning = e.age(c.LastTransitionTime.Time) < 5*time.Minute
				out = append(out, f)
			}
		}
	}
	return out[:min(len(out), mostPerKind)]
}

func checkNamespaces(e *Evidence) (out []*finding) {
	for _, n := range e.Namespaces.Items {
		if n.DeletionTimestamp == nil {
			continue
		}
		f := failure(symptom.of(""), "namespace %s stays Terminating", n.Name).since(n.DeletionTimestamp.Time).maybeFrom(controllers.of("")).
			seen("it was deleted "+e.ago(n.DeletionTimestamp.Time), labelled("its finalizers", strings.Join(n.Finalizers, ", "))).
			fix("start the controller that removes the finalizers; `kubectl describe namespace %s` shows what is left", n.Name)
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
