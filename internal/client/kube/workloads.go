package kube

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
)

// IsWorkload reports whether o is a Deployment, a DaemonSet or a StatefulSet.
func IsWorkload(o *unstructured.Unstructured) bool {
	kind := o.GroupVersionKind()
	return kind.Group == appsv1.GroupName &&
		(kind.Kind == "Deployment" || kind.Kind == "DaemonSet" || kind.Kind == "StatefulSet")
}

// CheckAvailable returns nil if the workload o has all its replicas updated and available. Otherwise the error says what is
// wrong with its pods. See [IsWorkload] for the kinds.
func (c *Client) CheckAvailable(ctx context.Context, o *unstructured.Unstructured) error {
	apps, namespace, name := c.Typed.AppsV1(), o.GetNamespace(), o.GetName()
	var selector *metav1.LabelSelector
	var has, wants int32
	why, known := "", false
	switch o.GetKind() {
	case "Deployment":
		d, err := apps.Deployments(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		for _, cond := range d.Status.Conditions {
			if cond.Type == appsv1.DeploymentReplicaFailure && cond.Status == corev1.ConditionTrue {
				why = cond.Message
			}
		}
		known = d.Status.ObservedGeneration >= d.Generation
		older := d.Status.Replicas - d.Status.UpdatedReplicas // they are available while pods of the current version fail
		selector, has, wants = d.Spec.Selector, max(0, d.Status.AvailableReplicas-older), ptr.Deref(d.Spec.Replicas, 1)
		if d.Spec.Paused {
			wants = 0
		}
	case "DaemonSet":
		d, err := apps.DaemonSets(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		known = d.Status.ObservedGeneration >= d.Generation
		selector, has, wants = d.Spec.Selector, d.Status.NumberAvailable, d.Status.DesiredNumberScheduled
		if d.Spec.UpdateStrategy.Type != appsv1.OnDeleteDaemonSetStrategyType {
			has = min(has, d.Status.UpdatedNumberScheduled)
		}
	case "StatefulSet":
		s, err := apps.StatefulSets(namespace).Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		known = s.Status.ObservedGeneration >= s.Generation
		selector, has, wants = s.Spec.Selector, s.Status.AvailableReplicas, ptr.Deref(s.Spec.Replicas, 1)
		if rolling := s.Spec.UpdateStrategy.RollingUpdate; s.Spec.UpdateStrategy.Type != appsv1.OnDeleteStatefulSetStrategyType && (rolling == nil || ptr.Deref(rolling.Partition, 0) == 0) {
			has = min(has, s.Status.UpdatedReplicas)
		}
	}
	if !known {
		return errors.New("its controller has not seen it yet")
	}
	if has >= wants {
		return nil
	}
	pods, err := c.Typed.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{
		LabelSelector: metav1.FormatLabelSelector(selector),
	})
	if err != nil {
		return err
	}
	return fmt.Errorf("%d of %d pods are available; %s", has, wants,
		cmp.Or(why, summarize(notReadyPods(pods.Items)), "the others are not there yet"))
}
