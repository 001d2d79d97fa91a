package kube

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/kubectl/pkg/util/podutils"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// NetworkPolicies returns all NetworkPolicies, each as "namespace/name".
func (c *Client) NetworkPolicies(ctx context.Context) (names []string, err error) {
	list, err := c.Typed.NetworkingV1().NetworkPolicies(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the NetworkPolicies: %w", err)
	}
	for _, p := range list.Items {
		names = append(names, sanitize.Line(p.Namespace+"/"+p.Name))
	}
	return names, nil
}

// DaemonSetHasFlag reports whether kube-system has a DaemonSet of that name with the flag in its command.
func (c *Client) DaemonSetHasFlag(ctx context.Context, name, flag string) (bool, error) {
	d, err := c.Typed.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("read the DaemonSet %s: %w", name, err)
	}
	return hasFlag(d.Spec.Template.Spec, flag), nil
}

// NodesReadyWithFlag returns the nodes on which a pod of Slipway's named DaemonSet is ready and has the flag in its command.
func (o *Overview) NodesReadyWithFlag(name, flag string) (nodes []string) {
	for _, p := range o.Pods.Items {
		if p.Namespace == metav1.NamespaceSystem && p.Labels["k8s-app"] == name &&
			podutils.IsPodReady(&p) && hasFlag(p.Spec, flag) {
			nodes = append(nodes, p.Spec.NodeName)
		}
	}
	return nodes
}

func hasFlag(pod corev1.PodSpec, flag string) bool {
	return slices.ContainsFunc(pod.Containers, func(c corev1.Container) bool { return slices.Contains(c.Command, flag) })
}
