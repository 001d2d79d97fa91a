package kube

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TiedPod can run on one node only, because the volume of a claim is there.
type TiedPod struct{ Namespace, Name, Claim, Node string }

// TiedPods lists such pods that have not ended, once for each claim.
func (c *Client) TiedPods(ctx context.Context) (tied []TiedPod, err error) {
	volumes, err := c.Typed.CoreV1().PersistentVolumes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list volumes: %w", err)
	}
	nodes := map[[2]string]string{} // by namespace and claim
	for _, v := range volumes.Items {
		if claim := v.Spec.ClaimRef; claim != nil && v.Status.Phase == corev1.VolumeBound {
			nodes[[2]string{claim.Namespace, claim.Name}] = onlyNode(v.Spec.NodeAffinity)
		}
	}
	pods, err := c.Typed.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "status.phase!=Succeeded,status.phase!=Failed"})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	for _, p := range pods.Items {
		for _, v := range p.Spec.Volumes {
			if v.PersistentVolumeClaim == nil {
				continue
			}
			claim := v.PersistentVolumeClaim.ClaimName
			if node := nodes[[2]string{p.Namespace, claim}]; node != "" {
				tied = append(tied, TiedPod{p.Namespace, p.Name, claim, node})
			}
		}
	}
	return tied, nil
}

// onlyNode is the one node that a names; "" if it allows others.
func onlyNode(a *corev1.VolumeNodeAffinity) string {
	if a == nil || a.Required == nil || len(a.Required.NodeSelectorTerms) != 1 {
		return ""
	}
	for _, e := range a.Required.NodeSelectorTerms[0].MatchExpressions {
		if e.Key == corev1.LabelHostname && e.Operator == corev1.NodeSelectorOpIn && len(e.Values) == 1 {
			return e.Values[0]
		}
	}
	return ""
}
