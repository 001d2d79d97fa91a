package kube

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

// In each case, one replica of CoreDNS is unschedulable. apply must wait for it only if waiting can help.
func TestSystemReadyWithDisplacedReplica(t *testing.T) {
	replica := func(node, hash string, condition corev1.PodCondition) *corev1.Pod {
		prefix := "coredns-" + hash + "-"
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{
				Namespace: "kube-system", Name: prefix + node, GenerateName: prefix, Labels: map[string]string{"pod-template-hash": hash},
			},
			Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Conditions: []corev1.PodCondition{condition}},
		}
	}
	node := func(name string, spec corev1.NodeSpec) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: spec}
	}
	ready := corev1.PodCondition{Type: corev1.PodReady, Status: corev1.ConditionTrue}
	pending := replica("", "new", corev1.PodCondition{
		Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Reason: corev1.PodReasonUnschedulable,
	})
	current, old, leaving := replica("cp-1", "new", ready), replica("cp-1", "old", ready), replica("cp-1", "new", ready)
	leaving.DeletionTimestamp = new(metav1.Now())
	worker, free := node("w-1", corev1.NodeSpec{}), node("w-2", corev1.NodeSpec{})
	drained := node("w-1", corev1.NodeSpec{Unschedulable: true})
	tainted := node("w-2", corev1.NodeSpec{Taints: []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}})

	type objects = []runtime.Object
	for name, test := range map[string]struct {
		objects                  objects
		away                     []string
		replicas, updated, ready int32
		want                     bool
	}{
		"the worker is drained":          {objects{drained, current}, nil, 2, 2, 1, true},
		"the worker is skipped":          {objects{worker, current}, []string{"w-1"}, 2, 2, 1, true},
		"only an old replica is ready":   {objects{drained, old}, nil, 2, 1, 1, false},
		"the other worker has a taint":   {objects{drained, tainted, current}, nil, 2, 2, 1, true},
		"the other worker could take it": {objects{drained, free, current}, nil, 2, 2, 1, false},
		"the ready replica terminates":   {objects{drained, leaving}, nil, 2, 2, 1, false},
		"no node is missing":             {objects{tainted, current}, nil, 2, 2, 1, false},
		"no replica is ready":            {objects{drained}, nil, 1, 1, 0, false},
		"the only ready replica is away": {objects{drained, current}, []string{"cp-1"}, 2, 2, 1, false},
		"a third replica is missing":     {objects{drained, current}, nil, 3, 3, 1, false},
	} {
		client := &Client{Typed: fake.NewClientset(append(test.objects, pending, node("cp-1", corev1.NodeSpec{}), &appsv1.Deployment{
			ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "coredns"}, Spec: appsv1.DeploymentSpec{Replicas: &test.replicas},
			Status: appsv1.DeploymentStatus{Replicas: test.replicas, UpdatedReplicas: test.updated, ReadyReplicas: test.ready},
		})...)}
		if err := client.CheckSystemReadyExcept(t.Context(), test.away, "coredns"); (err == nil) != test.want {
			t.Errorf("%s: %v, want ready: %t", name, err, test.want)
		}
	}
}
