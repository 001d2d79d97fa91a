package kube

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
)

// KnowsStaticPods is nil once the node's kubelet has looked after each of its static pods since it started. It asks the kubelet, since the API also
// has what was reported before.
func (c *Client) KnowsStaticPods(ctx context.Context, node string) error {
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
