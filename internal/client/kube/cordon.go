package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// cordonedAnnotation marks the nodes that Slipway cordoned, so that a later run uncordons only those.
const cordonedAnnotation = "slipway.dev/cordoned"

// IsCordonedBySlipway reports whether [Client.Uncordon] would change n.
func IsCordonedBySlipway(n *corev1.Node) bool { return n.Annotations[cordonedAnnotation] != "" }

// Cordon marks the node unschedulable, and records that Slipway did so. It leaves a node alone that is cordoned
// already.
func (c *Client) Cordon(ctx context.Context, name string) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("cordon %s: %w", name, err)
	}
	if n.Spec.Unschedulable {
		return nil
	}
	return c.patchCordon(ctx, name, true, "yes")
}

// IsCordonedByOthers reports whether the node is unschedulable, and [Client.Cordon] has not made it so.
func IsCordonedByOthers(n *corev1.Node) bool {
	return n.Spec.Unschedulable && n.Annotations[cordonedAnnotation] == ""
}

// SetUnschedulable cordons or uncordons the node as an operator would: [Client.Uncordon] leaves it alone. A missing node is
// not an error.
func (c *Client) SetUnschedulable(ctx context.Context, name string, unschedulable bool) error {
	return c.patchCordon(ctx, name, unschedulable, nil)
}

// Uncordon makes the named nodes schedulable again if Slipway cordoned them. Without names it looks at all nodes, which
// a kubelet's credentials do not allow.
func (c *Client) Uncordon(ctx context.Context, names ...string) error {
	nodes, err := c.nodes(ctx, names...)
	if err != nil {
		return fmt.Errorf("uncordon: %w", err)
	}
	return c.uncordon(ctx, nodes)
}

// UncordonExcept is [Client.Uncordon] for all nodes but the named ones.
func (c *Client) UncordonExcept(ctx context.Context, names ...string) error {
	nodes, err := c.nodes(ctx)
	if err != nil {
		return fmt.Errorf("uncordon: %w", err)
	}
	return c.uncordon(ctx, slices.DeleteFunc(nodes, func(n corev1.Node) bool { return slices.Contains(names, n.Name) }))
}

func (c *Client) uncordon(ctx context.Context, nodes []corev1.Node) error {
	for _, n := range nodes {
		if !IsCordonedBySlipway(&n) {
			continue
		}
		if err := c.patchCordon(ctx, n.Name, false, nil); err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) patchCordon(ctx context.Context, name string, unschedulable bool, mark any) error {
	text, err := json.Marshal(map[string]any{
		"metadata": map[string]any{"annotations": map[string]any{cordonedAnnotation: mark}},
		"spec":     map[string]any{"unschedulable": unschedulable},
	})
	if err != nil {
		return err
	}
	_, err = c.Typed.CoreV1().Nodes().Patch(ctx, name, types.MergePatchType, text, metav1.PatchOptions{
		FieldManager: FieldManager,
	})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("cordon or uncordon %s: %w", name, err)
	}
	return nil
}
