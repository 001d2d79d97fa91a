package kube

import (
	"context"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ReplaceDaemonPod deletes the node's pod of the named DaemonSet in kube-system if the pod is outdated. It returns an
// error until the node has a current pod that is Ready, so call it until it returns nil.
func (c *Client) ReplaceDaemonPod(ctx context.Context, name, node string) error {
	d, err := c.Typed.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return err
	}
	revision, err := c.daemonRevision(ctx, d)
	if err != nil {
		return err
	}
	pods, err := c.podsOn(ctx, d.Namespace, node)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(pods, func(p corev1.Pod) bool {
		return metav1.IsControlledBy(&p, d) && p.DeletionTimestamp == nil && p.Status.Phase != corev1.PodFailed &&
			p.Status.Phase != corev1.PodSucceeded
	})
	if i < 0 {
		return fmt.Errorf("DaemonSet %s has no new pod here yet", name)
	}
	pod := &pods[i]
	if pod.Labels[appsv1.DefaultDaemonSetUniqueLabelKey] != revision {
		if err := c.Typed.CoreV1().Pods(d.Namespace).Delete(ctx, pod.Name, *metav1.NewPreconditionDeleteOptions(string(pod.UID))); err != nil {
			return err
		}
		return fmt.Errorf("pod %s is being replaced", pod.Name)
	}
	if why := podNotReadyReason(pod); why != "" {
		return fmt.Errorf("pod %s: %s", pod.Name, why)
	}
	return nil
}

// daemonRevision is the hash in the labels of d's current pods.
func (c *Client) daemonRevision(ctx context.Context, d *appsv1.DaemonSet) (string, error) {
	list, err := c.Typed.AppsV1().ControllerRevisions(d.Namespace).List(ctx, metav1.ListOptions{
		LabelSelector: metav1.FormatLabelSelector(d.Spec.Selector),
	})
	if err != nil {
		return "", err
	}
	var newest appsv1.ControllerRevision
	for _, r := range list.Items {
		if metav1.IsControlledBy(&r, d) && r.Revision > newest.Revision {
			newest = r
		}
	}
	if d.Status.ObservedGeneration < d.Generation || newest.Revision == 0 {
		return "", fmt.Errorf("the controller manager has not seen the change of DaemonSet %s yet", d.Name)
	}
	return newest.Labels[appsv1.DefaultDaemonSetUniqueLabelKey], nil
}
