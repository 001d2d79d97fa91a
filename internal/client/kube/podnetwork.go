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

// LacksNetwork reports whether why, which says why a node is not Ready, is its kubelet's word that it has no CNI configuration.
func LacksNetwork(why string) bool { return strings.Contains(why, "NetworkPluginNotReady") }

// NoNodeHasNetwork reports whether no node is Ready, and some say that they lack a pod network.
func (c *Client) NoNodeHasNetwork(ctx context.Context) (bool, error) {
	nodes, err := c.Typed.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return false, fmt.Errorf("list nodes: %w", err)
	}
	return slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return LacksNetwork(NotReady(&n)) }) &&
		!slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return NotReady(&n) == "" }), nil
}

// NetworkMissing reports whether no node has a pod network, and no workload of the user's could bring one. Until there is one, only pods on the
// host's network start: so a network's agent, its operator or its installer must be such a pod.
func (c *Client) NetworkMissing(ctx context.Context) (bool, error) {
	if none, err := c.NoNodeHasNetwork(ctx); err != nil || !none {
		return false, err
	}
	could := func(o metav1.ObjectMeta, pod corev1.PodTemplateSpec) bool {
		return pod.Spec.HostNetwork && !slices.ContainsFunc(o.ManagedFields, func(e metav1.ManagedFieldsEntry) bool { return e.Manager == FieldManager })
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
	coming := slices.ContainsFunc(daemons.Items, func(d appsv1.DaemonSet) bool { return could(d.ObjectMeta, d.Spec.Template) }) ||
		slices.ContainsFunc(deployments.Items, func(d appsv1.Deployment) bool { return could(d.ObjectMeta, d.Spec.Template) }) ||
		slices.ContainsFunc(jobs.Items, func(j batchv1.Job) bool { return could(j.ObjectMeta, j.Spec.Template) })
	return !coming, nil
}
