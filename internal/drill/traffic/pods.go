package traffic

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/internal/base/layout"
)

// Pods identifies the containers of running pods, by "namespace/name". The value changes if a pod is replaced, or if
// one of its containers restarts.
type Pods map[string]string

// ListUserPods returns the running pods of the cluster's users, and the canary's. It leaves out kube-system, Slipway's
// other namespaces, and pods that end by themselves.
func ListUserPods(ctx context.Context, client kubernetes.Interface) (Pods, error) {
	list, err := client.CoreV1().Pods("").List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Running"})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	pods := Pods{}
	for _, p := range list.Items {
		own := layout.IsOwnNamespace(p.Namespace) && p.Namespace != Namespace
		if own || p.Spec.RestartPolicy != corev1.RestartPolicyAlways || p.DeletionTimestamp != nil {
			continue
		}
		id := string(p.UID)
		for _, c := range slices.Concat(p.Status.InitContainerStatuses, p.Status.ContainerStatuses) {
			id += fmt.Sprint(" ", c.ContainerID, " ", c.RestartCount)
		}
		pods[p.Namespace+"/"+p.Name] = id
	}
	return pods, nil
}

// Restarted returns the sorted names of the pods in before that have restarted or are gone in after.
func (before Pods) Restarted(after Pods) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(before)), func(name string) bool { return before[name] == after[name] })
}
