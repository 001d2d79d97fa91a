package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// IsNetworkNotReady reports whether reason, a result of [NotReadyReason], says that the kubelet has no CNI configuration.
func IsNetworkNotReady(reason string) bool { return strings.Contains(reason, "NetworkPluginNotReady") }

// NoNodeHasNetwork reports whether no node is Ready and at least one lacks a CNI configuration.
func (c *Client) NoNodeHasNetwork(ctx context.Context) (bool, error) {
	nodes, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("list nodes: %w", err)
	}
	return slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return IsNetworkNotReady(NotReadyReason(&n)) }) &&
		!slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return NotReadyReason(&n) == "" }), nil
}

// NetworkMissing reports whether the cluster has no pod network and nothing that could install one. That is so if
// [Client.NoNodeHasNetwork] is true, and the user has no DaemonSet, Deployment or Job on the host network.
func (c *Client) NetworkMissing(ctx context.Context) (bool, error) {
	if none, err := c.NoNodeHasNetwork(ctx); err != nil || !none {
		return false, err
	}
	could := func(o metav1.ObjectMeta, pod corev1.PodTemplateSpec) bool {
		return pod.Spec.HostNetwork && !slices.ContainsFunc(o.ManagedFields,
			func(e metav1.ManagedFieldsEntry) bool { return e.Manager == FieldManager })
	}
	daemons, err := c.Typed.AppsV1().DaemonSets("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("list DaemonSets: %w", err)
	}
	deployments, err := c.Typed.AppsV1().Deployments("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("list Deployments: %w", err)
	}
	jobs, err := c.Typed.BatchV1().Jobs("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("list Jobs: %w", err)
	}
	coming := slices.ContainsFunc(daemons.Items,
		func(d appsv1.DaemonSet) bool { return could(d.ObjectMeta, d.Spec.Template) }) ||
		slices.ContainsFunc(deployments.Items,
			func(d appsv1.Deployment) bool { return could(d.ObjectMeta, d.Spec.Template) }) ||
		slices.ContainsFunc(jobs.Items, func(j batchv1.Job) bool { return could(j.ObjectMeta, j.Spec.Template) })
	return !coming, nil
}
