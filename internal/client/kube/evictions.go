package kube

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// IsBare reports whether p runs or is pending, and no controller would create it again. A static pod is not bare.
func IsBare(p *corev1.Pod) bool {
	_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
	return !HasEnded(p) && !static && metav1.GetControllerOf(p) == nil
}

// HasEnded reports whether p has finished, or is being deleted.
func HasEnded(p *corev1.Pod) bool {
	return p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed || p.DeletionTimestamp != nil
}

// BarePods returns the pods on the node for which [IsBare] is true, each as "namespace/name".
func (c *Client) BarePods(ctx context.Context, node string) (bare []string, err error) {
	pods, err := c.podsOn(ctx, metav1.NamespaceAll, node)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	for _, p := range pods {
		if IsBare(&p) {
			bare = append(bare, p.Namespace+"/"+p.Name)
		}
	}
	return bare, nil
}

// BudgetsApply reports whether a drain evicts p, and the eviction API looks at its disruption budgets.
// https://github.com/kubernetes/kubernetes/blob/v1.37.3/pkg/registry/core/pod/storage/eviction.go
func BudgetsApply(p *corev1.Pod) bool {
	return !SurvivesDrain(p) && !HasEnded(p) && p.Status.Phase != corev1.PodPending
}

// HasSeveralBudgets reports whether the eviction API refuses p because several disruption budgets cover it. It evicts p
// as a dry run, which the kubelet of p may do. Any other failure counts as no.
func (c *Client) HasSeveralBudgets(ctx context.Context, p *corev1.Pod) bool {
	err := c.Typed.CoreV1().RESTClient().Post().Namespace(p.Namespace).Resource("pods").Name(p.Name).SubResource("eviction").
		Param("dryRun", metav1.DryRunAll).
		Body(&policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: p.Namespace, Name: p.Name}}).
		MaxRetries(0).Do(ctx).Error()
	return strings.Contains(fmt.Sprint(err), "more than one PodDisruptionBudget")
}

// BudgetCovers reports whether the budget covers p. An invalid selector covers nothing, as in the eviction API.
func BudgetCovers(b *policyv1.PodDisruptionBudget, p *corev1.Pod) bool {
	if b.Namespace != p.Namespace {
		return false
	}
	selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	return err == nil && selector.Matches(labels.Set(p.Labels))
}

// StuckBudgetReason returns why b allows no eviction even if all its pods are healthy, or "". An operator may still
// change b or its pods when their node is cordoned.
func StuckBudgetReason(b policyv1.PodDisruptionBudget) string {
	switch s := b.Status; {
	case s.ExpectedPods == 0 || s.DisruptionsAllowed > 0:
		return ""
	case s.DesiredHealthy >= s.ExpectedPods:
		return fmt.Sprintf("it wants %d healthy pods of %d, and so lets none go", s.DesiredHealthy, s.ExpectedPods)
	}
	return ""
}
