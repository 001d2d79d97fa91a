package kube

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// TestPodsReadyAgain: a pod that the kubelet has ended is missed, and one that was to end is not.
func TestPodsReadyAgain(t *testing.T) {
	pod := func(restart corev1.RestartPolicy) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web", UID: "1"}, Spec: corev1.PodSpec{RestartPolicy: restart},
			Status: corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		}
	}
	for restart, want := range map[corev1.RestartPolicy]string{corev1.RestartPolicyAlways: "pod default/web was Ready before", corev1.RestartPolicyNever: ""} {
		p := pod(restart)
		client := &Client{Typed: fake.NewClientset(p)}
		before, err := client.RecordReadyPods(t.Context(), "w-1")
		if err != nil {
			t.Fatal(err)
		}
		p.Status = corev1.PodStatus{Phase: corev1.PodSucceeded}
		if _, err := client.Typed.CoreV1().Pods("default").UpdateStatus(t.Context(), p, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		before.since = time.Now().Add(-minReadyTime)
		if err := before.CheckRecovered(t.Context(), client); (err != nil) != (want != "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", restart, err, want)
		}
	}
}
