package kube

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"

	"github.com/slipway/slipway/internal/base/layout"
)

// RootCAConfigMap is the ConfigMap in every namespace from which pods get the cluster's CA.
const RootCAConfigMap = "kube-root-ca.crt"

// RootCASince returns since when the pods of a namespace get exactly bundle as their CA file, by the API's clock. It
// returns an error if they get something else.
func (c *Client) RootCASince(ctx context.Context, namespace string, bundle []byte) (time.Time, error) {
	cm, err := c.Typed.CoreV1().ConfigMaps(namespace).Get(ctx, RootCAConfigMap, metav1.GetOptions{})
	if err != nil {
		return time.Time{}, err
	}
	if strings.TrimSpace(cm.Data["ca.crt"]) != strings.TrimSpace(string(bundle)) {
		return time.Time{}, fmt.Errorf("the controller manager has not updated the ConfigMap %s/%s yet", namespace, cm.Name)
	}
	since := cm.CreationTimestamp.Time
	for _, entry := range cm.ManagedFields {
		if entry.Time != nil && entry.Time.After(since) && entry.Manager == layout.ControllerManager {
			since = entry.Time.Time
		}
	}
	return since, nil
}

// RestartPodsBefore replaces the pods of a Deployment or DaemonSet that were created before since, except those on the
// nodes in away. Each call takes one step, and returns an error until all new pods are Ready: call it until it returns
// nil. A Deployment follows its own strategy. The pods of a DaemonSet go a tenth at a time, because its own strategy
// would stop at a dead node.
func (c *Client) RestartPodsBefore(ctx context.Context, workload *unstructured.Unstructured, since time.Time, away []string) error {
	selector, _, err := unstructured.NestedStringMap(workload.Object, "spec", "selector", "matchLabels")
	if err != nil || len(selector) == 0 {
		return cmp.Or(err, fmt.Errorf("%s has no selector", ID(workload)))
	}
	pods := c.Typed.CoreV1().Pods(workload.GetNamespace())
	list, err := pods.List(ctx, metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(&metav1.LabelSelector{MatchLabels: selector})})
	if err != nil {
		return err
	}
	var old []corev1.Pod
	var pending error
	for _, pod := range list.Items {
		switch why := podNotReadyReason(&pod); {
		case slices.Contains(away, pod.Spec.NodeName), pod.Status.Phase == corev1.PodFailed, pod.Status.Phase == corev1.PodSucceeded:
		case pod.DeletionTimestamp != nil:
			pending = fmt.Errorf("pod %s is ending", pod.Name)
		case pod.CreationTimestamp.Time.Before(since):
			old = append(old, pod)
		case why != "":
			pending = fmt.Errorf("pod %s: %s", pod.Name, why)
		}
	}
	if pending != nil || len(old) == 0 {
		return pending
	}
	if workload.GetKind() == "Deployment" {
		patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{"kubectl.kubernetes.io/restartedAt":%q}}}}}`,
			since.UTC().Format(time.RFC3339))
		_, err = c.Typed.AppsV1().Deployments(workload.GetNamespace()).Patch(ctx, workload.GetName(), types.MergePatchType, patch,
			metav1.PatchOptions{FieldManager: "kubectl-rollout"})
	} else {
		err = c.deleteDaemonPods(ctx, workload, len(list.Items), old)
	}
	return cmp.Or(err, fmt.Errorf("pods left to replace: %d", len(old)))
}

// deleteDaemonPods deletes the first tenth of old, unless the DaemonSet, which has that many pods, still lacks one.
func (c *Client) deleteDaemonPods(ctx context.Context, workload *unstructured.Unstructured, has int, old []corev1.Pod) error {
	d, err := c.Typed.AppsV1().DaemonSets(workload.GetNamespace()).Get(ctx, workload.GetName(), metav1.GetOptions{})
	if err != nil || has < int(d.Status.DesiredNumberScheduled) {
		return err
	}
	for _, pod := range old[:min(len(old), max(1, has/10))] {
		if err := c.Typed.CoreV1().Pods(pod.Namespace).Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID))); err != nil {
			return err
		}
	}
	return nil
}
