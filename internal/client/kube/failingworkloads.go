package kube

import (
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// FailingWorkloads names the workloads outside kube-system that fail. lasting has those that have failed for longer than
// grace, and recent the others. Each is "" if there are none.
//
// A workload fails if one of its pods is not Ready, or if it is a Deployment that cannot
// create pods. Pods do not count if they belong to a Job, have ended, have scheduling gates, or are on a node in away.
// A crash loop counts at any age. The text has no reasons, because their messages can quote Secrets.
func (o *Overview) FailingWorkloads(now time.Time, grace time.Duration, away []string) (lasting, recent string) {
	lasts := map[string]bool{} // by name
	add := func(name string, old bool) { lasts[name] = lasts[name] || old }
	for i := range o.Pods.Items {
		p := &o.Pods.Items[i]
		if p.Namespace == metav1.NamespaceSystem || p.Status.Phase == corev1.PodFailed ||
			len(p.Spec.SchedulingGates) > 0 || slices.Contains(away, p.Spec.NodeName) {
			continue
		}
		if why := podNotReadyReason(p); why != "" {
			// A kubelet whose clock is far ahead must not hide its pods.
			add(p.Namespace+"/"+WorkloadName(p), now.Sub(ReadinessChanged(p)).Abs() > grace || strings.HasPrefix(why, "CrashLoopBackOff"))
		}
	}
	for _, d := range o.Deployments.Items {
		for _, c := range d.Status.Conditions {
			if d.Namespace != metav1.NamespaceSystem && c.Type == appsv1.DeploymentReplicaFailure && c.Status == corev1.ConditionTrue {
				add(d.Namespace+"/"+d.Name, now.Sub(c.LastTransitionTime.Time) > grace)
			}
		}
	}
	names := map[bool][]string{}
	for _, name := range slices.Sorted(maps.Keys(lasts)) {
		names[lasts[name]] = append(names[lasts[name]], name)
	}
	return summarize(names[true]), summarize(names[false])
}

// ReadinessChanged returns when the pod's Ready condition last changed. Without that condition, it returns when the
// pod was created.
func ReadinessChanged(p *corev1.Pod) time.Time {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.LastTransitionTime.Time
		}
	}
	return p.CreationTimestamp.Time
}
