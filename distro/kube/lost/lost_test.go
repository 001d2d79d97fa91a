package lost

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	client "k8s.io/client-go/kubernetes/typed/core/v1"
)

func pod(name, node string, tolerations ...corev1.Toleration) *corev1.Pod {
	return &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: name}, Spec: corev1.PodSpec{NodeName: node, Tolerations: tolerations}}
}

func node(taint string) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: "w"}, Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: taint, Effect: corev1.TaintEffectNoExecute}}},
		Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}},
	}
}

func live(t *testing.T, api client.CoreV1Interface) *corev1.Node {
	n, err := api.Nodes().Get(t.Context(), "w", metav1.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

func TestLostAndBack(t *testing.T) {
	static := pod("static", "w")
	static.Annotations = map[string]string{corev1.MirrorPodAnnotationKey: "x"}
	api := fake.NewSimpleClientset(node("gpu"), static, pod("elsewhere", "v"), pod("daemon", "w", corev1.Toleration{Operator: corev1.TolerationOpExists}),
		pod("db-0", "w", corev1.Toleration{Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists})).CoreV1()
	for _, want := range [][]string{{"a/db-0"}, nil} {
		if deleted, err := Declare(t.Context(), api, live(t, api)); err != nil || !slices.Equal(deleted, want) || len(live(t, api).Spec.Taints) != 3 {
			t.Fatalf("deleted %v, %v; taints %v", deleted, err, live(t, api).Spec.Taints)
		}
	}
	n := live(t, api)
	recovers := func(when string, want bool) {
		if back, err := Recover(t.Context(), api, n); err != nil || back != want {
			t.Fatalf("%s: %v, %v", when, back, err)
		}
	}
	recovers("Ready from before the loss", false)
	n.Status.NodeInfo.BootID, n.Status.Conditions[0].Status = "next", corev1.ConditionFalse
	recovers("not Ready", false)
	n.Status.Conditions[0].Status = corev1.ConditionTrue
	api.Pods("a").Create(t.Context(), pod("late", "w"), metav1.CreateOptions{})
	recovers("with a pod that must leave", false)
	api.Pods("a").Delete(t.Context(), "late", metav1.DeleteOptions{})
	recovers("in the end", true)
	if taints := live(t, api).Spec.Taints; len(taints) != 1 || taints[0].Key != "gpu" {
		t.Errorf("taints: %v", taints)
	}
}

func TestAnOperatorsTaintStays(t *testing.T) {
	api := fake.NewSimpleClientset(node(corev1.TaintNodeOutOfService)).CoreV1()
	if _, err := Declare(t.Context(), api, live(t, api)); err != nil {
		t.Fatal(err)
	}
	n := live(t, api)
	n.Status.NodeInfo.BootID = "next"
	if back, err := Recover(t.Context(), api, n); back || err != nil {
		t.Errorf("%v, %v", back, err)
	}
}
