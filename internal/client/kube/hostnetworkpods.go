package kube

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// DeleteHostNetworkPods deletes those pods of the node that use its network, and that a DaemonSet, ReplicaSet or
// StatefulSet creates again. They end gracefully. namespace is "" for all.
func (c *Client) DeleteHostNetworkPods(ctx context.Context, namespace, node string) error {
	pods, err := c.podsOn(ctx, namespace, node)
	if err != nil {
		return fmt.Errorf("list pods of %s: %w", node, err)
	}
	for _, p := range pods {
		if !isReplaceableHostPod(p) || p.DeletionTimestamp != nil {
			continue
		}
		err := c.Typed.CoreV1().Pods(p.Namespace).Delete(ctx, p.Name,
			metav1.DeleteOptions{Preconditions: metav1.NewUIDPreconditions(string(p.UID))})
		if err != nil && !apierrors.IsNotFound(err) && !apierrors.IsConflict(err) {
			return fmt.Errorf("delete pod %s/%s: %w", p.Namespace, p.Name, err)
		}
	}
	return nil
}

// CheckHostNetworkPodsEnded returns an error while a pod of kube-system that [Client.DeleteHostNetworkPods] has
// deleted is still on the node.
func (c *Client) CheckHostNetworkPodsEnded(ctx context.Context, node string) error {
	pods, err := c.podsOn(ctx, metav1.NamespaceSystem, node)
	for _, p := range pods {
		if isReplaceableHostPod(p) && p.DeletionTimestamp != nil && len(p.Finalizers) == 0 {
			return fmt.Errorf("pod %s is still there", p.Name)
		}
	}
	return err
}

func isReplaceableHostPod(p corev1.Pod) bool {
	owner := metav1.GetControllerOf(&p)
	return p.Spec.HostNetwork && owner != nil &&
		slices.Contains([]string{"DaemonSet", "ReplicaSet", "StatefulSet"}, owner.Kind)
}
