package kube

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// Only pods that know the node's address and come back are deleted.
func TestDeleteHostNetworkPods(t *testing.T) {
	clientset := fake.NewClientset()
	pods := clientset.CoreV1().Pods("default")
	for name, owner := range map[string]string{
		"daemon": "DaemonSet", "replica": "ReplicaSet", "job": "Job", "static": "Node", "bare": "", "ordinary": "DaemonSet",
	} {
		p := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.PodSpec{NodeName: "w-1", HostNetwork: name != "ordinary"}}
		if owner != "" {
			p.OwnerReferences = []metav1.OwnerReference{{Kind: owner, Controller: new(true)}}
		}
		if _, err := pods.Create(t.Context(), p, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if err := (&Client{Typed: clientset}).DeleteHostNetworkPods(t.Context(), "", "w-1"); err != nil {
		t.Fatal(err)
	}
	list, err := pods.List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	for _, p := range list.Items {
		left = append(left, p.Name)
	}
	if slices.Sort(left); !slices.Equal(left, []string{"bare", "job", "ordinary", "static"}) {
		t.Errorf("left are %v", left)
	}
}
