package kube

import (
	"errors"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// TestAvailable: pods of an older version, which a Deployment keeps while the new ones fail, do not count.
func TestAvailable(t *testing.T) {
	for name, c := range map[string]struct {
		status appsv1.DeploymentStatus
		want   string
	}{
		"new pod fails":   {appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 1, AvailableReplicas: 1}, "0 of 1 pods are available"},
		"new pod runs":    {appsv1.DeploymentStatus{Replicas: 2, UpdatedReplicas: 1, AvailableReplicas: 2}, ""},
		"old pod is gone": {appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1}, ""},
		"no pod yet":      {appsv1.DeploymentStatus{}, "0 of 1 pods are available"},
	} {
		d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "web", Name: "shop"}, Spec: appsv1.DeploymentSpec{Selector: metav1.SetAsLabelSelector(map[string]string{"app": "shop"})}, Status: c.status}
		err := (&Client{Typed: fake.NewClientset(d)}).CheckAvailable(t.Context(), object("Deployment", "web", "shop"))
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
}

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

// The kubelet has rejected a DaemonSet's pod. The pod is deleted, and its replacement fits nowhere.
func TestDaemonSetPodsAreReplaced(t *testing.T) {
	owners := []metav1.OwnerReference{{Kind: "DaemonSet", Name: "agent", Controller: new(true)}}
	for node, isMissed := range map[string]bool{"w-1": true, "w-2": false} {
		old := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "agent-1", UID: "1", OwnerReferences: owners},
			Status:     corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}},
		}
		before, err := (&Client{Typed: fake.NewClientset(old)}).RecordReadyPods(t.Context(), "w-1")
		if err != nil {
			t.Fatal(err)
		}
		onNode := &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchFields: []corev1.NodeSelectorRequirement{{Key: metav1.ObjectNameField, Values: []string{node}}},
		}}}
		pending := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "agent-2", UID: "2", OwnerReferences: owners},
			Spec:       corev1.PodSpec{Affinity: &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: onNode}}},
		}
		before.since = time.Now().Add(-minReadyTime)
		if err := before.CheckRecovered(t.Context(), &Client{Typed: fake.NewClientset(pending)}); (err != nil) != isMissed {
			t.Errorf("a pending pod for %s: %v", node, err)
		}
	}
}

func TestTrialPodOnAFullNode(t *testing.T) {
	for owner, isExcused := range map[string]bool{"ReplicaSet": true, "DaemonSet": false} {
		running := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "web", OwnerReferences: []metav1.OwnerReference{{Kind: owner, Controller: new(true)}}},
			Status:     corev1.PodStatus{Phase: corev1.PodRunning},
		}
		rejected := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: "trial"}, Status: corev1.PodStatus{Reason: "OutOfpods"}}
		err := (&TrialPod{name: "trial"}).CheckStarted(t.Context(), &Client{Typed: fake.NewClientset(running, rejected)})
		if err == nil || errors.Is(err, ErrNoTrial) != isExcused {
			t.Errorf("pods of a %s fill the node: %v", owner, err)
		}
	}
}
