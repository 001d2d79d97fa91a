package kube

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/distro/kube/nodesummary"
)

// CheckNodeSummary returns an error if the named admission policy reads the [nodesummary], and that does not match
// nodes. If nodes is nil, it lists them.
func (c *Client) CheckNodeSummary(ctx context.Context, policy string, nodes *corev1.NodeList) error {
	binding, err := c.Typed.AdmissionregistrationV1().ValidatingAdmissionPolicyBindings().Get(ctx, policy, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("read the binding of %s: %w", policy, err)
	case binding.Spec.ParamRef == nil || binding.Spec.ParamRef.Name != nodesummary.Namespace:
		return nil
	}
	if nodes == nil {
		if nodes, err = c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{ResourceVersion: "0"}); err != nil {
			return fmt.Errorf("list nodes: %w", err)
		}
	}
	namespace, err := c.Typed.CoreV1().Namespaces().Get(ctx, nodesummary.Namespace, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("read the summary of Nodes: %w", err)
	}
	return nodesummary.Check(namespace.Annotations, nodes.Items)
}
