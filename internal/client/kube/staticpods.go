package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// CheckStaticPodsRunning returns nil if the node's kubelet lists static pods and all of them are Running. It asks the kubelet
// through the API server's proxy, because mirror pods may show the state before a restart.
func (c *Client) CheckStaticPodsRunning(ctx context.Context, node string) error {
	text, err := c.Typed.CoreV1().RESTClient().Get().Resource("nodes").Name(node).SubResource("proxy").Suffix("pods").DoRaw(ctx)
	if err != nil {
		return err
	}
	var pods corev1.PodList
	if err := json.Unmarshal(text, &pods); err != nil {
		return fmt.Errorf("the kubelet's pods: %w", err)
	}
	return knowsStaticPods(pods.Items)
}

func knowsStaticPods(pods []corev1.Pod) error {
	known := false
	for _, p := range pods {
		if p.Annotations["kubernetes.io/config.source"] != "file" {
			continue
		}
		if p.Status.Phase != corev1.PodRunning {
			return fmt.Errorf("its kubelet has not looked after static pod %.100q yet", p.Name)
		}
		known = true
	}
	if !known {
		return errors.New("its kubelet has not read the static pods yet")
	}
	return nil
}

// CheckMirrorPod returns nil if the mirror pod of the node's static pod is Ready and has the annotation with that value,
// which shows that it runs the wanted manifest.
func (c *Client) CheckMirrorPod(ctx context.Context, name, node, annotation, value string) error {
	p, err := c.Typed.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, name+"-"+node, metav1.GetOptions{})
	if err != nil {
		return fmt.Errorf("static pod %s: %w", name, err)
	}
	if p.Annotations[annotation] != value {
		return fmt.Errorf("static pod %s on %s is not restarted yet", name, node)
	}
	for _, cond := range p.Status.Conditions {
		if cond.Type == corev1.PodReady && cond.Status == corev1.ConditionTrue {
			return nil
		}
	}
	return fmt.Errorf("static pod %s on %s is not ready", name, node)
}
