package traffic

import (
	"context"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
)

// stateful is a StatefulSet with one pod like the canary's. Kubernetes replaces that only when it knows that it has
// ended.
const stateful = "stateful"

// CreateStatefulSet creates a test StatefulSet with one pod that is pinned to node. [DeployCanary] must have been called.
func CreateStatefulSet(ctx context.Context, client kubernetes.Interface, image, node string) error {
	pod := Canary{Image: image, OnControlPlanes: true}.deployment().Spec.Template
	pod.Labels, pod.Spec.NodeName, pod.Spec.TopologySpreadConstraints = map[string]string{"app": stateful}, node, nil
	_, err := client.AppsV1().StatefulSets(Namespace).Create(ctx, &appsv1.StatefulSet{
		ObjectMeta: metav1.ObjectMeta{Name: stateful, Labels: marks()},
		Spec: appsv1.StatefulSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: pod.Labels}, Template: pod,
			UpdateStrategy: appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
		},
	}, metav1.CreateOptions{})
	return err
}

// UnpinStatefulSet allows the test StatefulSet's next pod to run on any node. The current pod keeps running.
func UnpinStatefulSet(ctx context.Context, client kubernetes.Interface) error {
	_, err := client.AppsV1().StatefulSets(Namespace).Patch(ctx, stateful, types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"nodeName":null}}}}`), metav1.PatchOptions{})
	return err
}

// StatefulPodNode returns the node of the test StatefulSet's pod, or an error if the pod is not ready.
func StatefulPodNode(ctx context.Context, client kubernetes.Interface) (string, error) {
	pod, err := client.CoreV1().Pods(Namespace).Get(ctx, stateful+"-0", metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue {
			return pod.Spec.NodeName, nil
		}
	}
	return "", fmt.Errorf("it is %s, and not ready", pod.Status.Phase)
}
