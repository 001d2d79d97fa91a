package kube

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/drain"
)

// Drain cordons the node and evicts its pods within timeout. It respects PodDisruptionBudgets, skips DaemonSet pods,
// and also evicts pods without a controller or with emptyDir data. A missing node is not an error.
func (c *Client) Drain(ctx context.Context, name string, timeout time.Duration) error {
	return c.drain(ctx, name, timeout, 0)
}

// DrainDisconnected is like [Client.Drain], for a node whose kubelet cannot reach the API. It waits for an evicted pod
// only until its grace period is over. The pod may still run then, so the caller must stop it on the machine.
func (c *Client) DrainDisconnected(ctx context.Context, name string, timeout time.Duration) error {
	return c.drain(ctx, name, timeout, 1)
}

// drain stops waiting for a pod overdueSeconds after its grace period. With 0, it waits until the pod is gone.
func (c *Client) drain(ctx context.Context, name string, timeout time.Duration, overdueSeconds int) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("drain %s: %w", name, err)
	}
	var complaints bytes.Buffer
	helper := &drain.Helper{
		Ctx: ctx, Client: c.Typed, Timeout: timeout, GracePeriodSeconds: -1,
		Force: true, IgnoreAllDaemonSets: true, DeleteEmptyDirData: true, SkipWaitForDeleteTimeoutSeconds: overdueSeconds,
		Out: io.Discard, ErrOut: &complaints, // each has a lock of its own, so they cannot share a buffer
		EvictErrorRetryDelay: evictionRetryInterval, // the default is to retry a refused eviction at once
	}
	if err := drain.RunCordonOrUncordon(helper, n, true); err != nil {
		return fmt.Errorf("cordon %s: %w", name, err)
	}
	if err := drain.RunNodeDrain(helper, name); err != nil {
		if refusal := lastLine(complaints.String()); strings.HasPrefix(refusal, "error") {
			return fmt.Errorf("drain %s: %w: %s", name, err, refusal)
		}
		return fmt.Errorf("drain %s: %w", name, err)
	}
	return nil
}

// DeleteNode deletes the Node object. A missing one is not an error.
func (c *Client) DeleteNode(ctx context.Context, name string) error {
	err := c.Typed.CoreV1().Nodes().Delete(ctx, name, metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return fmt.Errorf("delete node %s: %w", name, err)
	}
	return nil
}

func lastLine(s string) string {
	lines := strings.Split(strings.TrimSpace(s), "\n")
	return lines[len(lines)-1]
}

// BarePods returns the running or pending pods on the given nodes that no controller would recreate, each as
// "namespace/name on node". It omits static pods.
func (c *Client) BarePods(ctx context.Context, nodes map[string]bool) (bare []string, err error) {
	var which metav1.ListOptions
	for name := range nodes {
		if len(nodes) == 1 { // of which its own kubelet may ask, too
			which.FieldSelector = "spec.nodeName=" + name
		}
	}
	pods, err := c.Typed.CoreV1().Pods(metav1.NamespaceAll).List(ctx, which)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	for _, p := range pods.Items {
		ended := p.Status.Phase == corev1.PodSucceeded || p.Status.Phase == corev1.PodFailed || p.DeletionTimestamp != nil
		_, static := p.Annotations[corev1.MirrorPodAnnotationKey]
		if nodes[p.Spec.NodeName] && !ended && !static && metav1.GetControllerOf(&p) == nil {
			bare = append(bare, p.Namespace+"/"+p.Name+" on "+p.Spec.NodeName)
		}
	}
	return bare, nil
}
