package kube

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/klog/v2"
)

// isDisplaced reports whether p can start only when one of the nodes in away or cordoned returns. That is so if p is
// unschedulable, and every node that could take it has a Ready pod of the same ReplicaSet. At least one such pod must run
// on a node that is not away.
//
// For example, CoreDNS runs two replicas on different nodes. In a cluster of two nodes, one replica is displaced while the
// worker is drained.
func (o *Overview) isDisplaced(p *corev1.Pod, away, cordoned []string) bool {
	if len(away)+len(cordoned) == 0 || p.GenerateName == "" || !isUnschedulable(*p) {
		return false
	}
	hasReplica := map[string]bool{} // by node
	for i := range o.Pods.Items {
		r := &o.Pods.Items[i]
		if r.Namespace == p.Namespace && r.GenerateName == p.GenerateName && r.DeletionTimestamp == nil && WhyNotReady(r) == "" {
			hasReplica[r.Spec.NodeName] = true
		}
	}
	served := false
	for i := range o.Nodes.Items {
		switch n := &o.Nodes.Items[i]; {
		case slices.Contains(away, n.Name):
		case hasReplica[n.Name]:
			served = true
		case !n.Spec.Unschedulable && tolerates(p, n):
			return false
		}
	}
	return served
}

// isUnschedulable reports whether the scheduler has found no node for p.
func isUnschedulable(p corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodScheduled && c.Reason == corev1.PodReasonUnschedulable
	})
}

// tolerates reports whether the taints of n allow the scheduler to place p there.
func tolerates(p *corev1.Pod, n *corev1.Node) bool {
	forbids := func(t *corev1.Taint) bool { return t.Effect != corev1.TaintEffectPreferNoSchedule }
	_, found := scheduling.FindMatchingUntoleratedTaint(klog.Background(), n.Spec.Taints, p.Spec.Tolerations, forbids, true)
	return !found
}
