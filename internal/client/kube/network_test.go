package kube

import (
	"net/netip"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
)

func TestNetworkMissing(t *testing.T) {
	node := func(name string, ready corev1.ConditionStatus, why string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name},
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready, Message: why}}}}
	}
	onHost := corev1.PodTemplateSpec{Spec: corev1.PodSpec{HostNetwork: true}}
	ours := metav1.ObjectMeta{ManagedFields: []metav1.ManagedFieldsEntry{{Manager: FieldManager}}}
	for name, test := range map[string]struct {
		beside  runtime.Object
		missing bool
	}{
		"kube-proxy":     {&appsv1.DaemonSet{ObjectMeta: ours, Spec: appsv1.DaemonSetSpec{Template: onHost}}, true},
		"an application": {&appsv1.Deployment{}, true},
		"a dead node":    {node("b", corev1.ConditionUnknown, "Kubelet stopped posting node status."), true},
		"a Ready node":   {node("b", corev1.ConditionTrue, ""), false},
		"an agent":       {&appsv1.DaemonSet{Spec: appsv1.DaemonSetSpec{Template: onHost}}, false},
		"an operator":    {&appsv1.Deployment{Spec: appsv1.DeploymentSpec{Template: onHost}}, false},
		"an installer":   {&batchv1.Job{Spec: batchv1.JobSpec{Template: onHost}}, false},
	} {
		c := &Client{Typed: fake.NewClientset(node("a", corev1.ConditionFalse, "NetworkReady=false reason:NetworkPluginNotReady"), test.beside)}
		if missing, err := c.NetworkMissing(t.Context()); err != nil || missing != test.missing {
			t.Errorf("%s: %v, %v", name, missing, err)
		}
	}
}

func TestPodsOutside(t *testing.T) {
	pod := func(name, address string, onHost bool) corev1.Pod {
		return corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: name},
			Spec: corev1.PodSpec{HostNetwork: onHost}, Status: corev1.PodStatus{PodIP: address}}
	}
	pods := []corev1.Pod{pod("inside", "10.244.1.2", false), pod("calico", "192.168.3.4", false), pod("host", "10.0.0.1", true), pod("new", "", false)}
	if got := PodsOutside(pods, []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")}); !slices.Equal(got, []string{"n/calico has 192.168.3.4"}) {
		t.Errorf("got %q", got)
	}
	if got := PodsOutside(pods, nil); got != nil {
		t.Errorf("without a declared range, got %q", got)
	}
}
