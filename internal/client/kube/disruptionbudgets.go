package kube

import (
	"context"
	"fmt"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// StuckBudgets returns the PodDisruptionBudgets that can never allow an eviction, each as "namespace/name: reason". It
// omits budgets that only block for the moment.
func (c *Client) StuckBudgets(ctx context.Context) (stuck []string, err error) {
	budgets, err := c.Typed.PolicyV1().PodDisruptionBudgets(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list disruption budgets: %w", err)
	}
	for _, b := range budgets.Items {
		if why := StuckBudgetReason(b); why != "" {
			stuck = append(stuck, b.Namespace+"/"+b.Name+": "+why)
		}
	}
	return stuck, nil
}

// StuckBudgetReason returns why b can never allow an eviction, or "" if it can.
func StuckBudgetReason(b policyv1.PodDisruptionBudget) string {
	switch s := b.Status; {
	case s.ExpectedPods == 0 || s.DisruptionsAllowed > 0:
		return ""
	case s.DesiredHealthy >= s.ExpectedPods:
		return fmt.Sprintf("it wants %d healthy pods of %d, and so lets none go", s.DesiredHealthy, s.ExpectedPods)
	}
	return ""
}
