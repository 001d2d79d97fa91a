package kube

import (
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// FailingWorkloads describes the workloads outside kube-system that have been failing since before the given time, or
// returns "" if there are none. A workload fails if one of its pods is not Ready, or if it is a Deployment that cannot
// create pods. Pods do not count if they belong to a Job, have ended, have scheduling gates, or are on a node in away.
// The text comes from the cluster, and is not sanitized.
func (o *Overview) FailingWorkloads(before time.Time, away []string) string {
	reasons := map[string]string{} // by namespace/name
	for i := range o.Pods.Items {
		p := &o.Pods.Items[i]
		if p.Namespace == metav1.NamespaceSystem || p.Status.Phase == corev1.PodFailed ||
			len(p.Spec.SchedulingGates) > 0 || slices.Contains(away, p.Spec.NodeName) {
			continue
		}
		if why := podNotReadyReason(p); why != "" && ReadinessChanged(p).Before(before) {
			reasons[p.Namespace+"/"+WorkloadName(p)] = why
		}
	}
	for _, d := range o.Deployments.Items {
		for _, c := range d.Status.Conditions {
			if d.Namespace != metav1.NamespaceSystem && c.Type == appsv1.DeploymentReplicaFailure &&
				c.Status == corev1.ConditionTrue && c.LastTransitionTime.Time.Before(before) {
				reasons[d.Namespace+"/"+d.Name] = c.Message
			}
		}
	}
	var lines []string
	for name, why := range reasons {
		lines = append(lines, name+": "+why)
	}
	slices.Sort(lines)
	return summarize(lines)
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
