package connectivity

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/client/kube"
)

func TestOnlyOrdinaryPodsStandForTheirNode(t *testing.T) {
	nodes := []kube.NodeNetwork{{Name: "w", Tunnel: true, Pods: netip.MustParsePrefix("10.244.1.0/24")}}
	policies := []networkingv1.NetworkPolicy{{ObjectMeta: metav1.ObjectMeta{Namespace: "closed"}}}
	for name, change := range map[string]func(*corev1.Pod){
		"ordinary":       func(*corev1.Pod) {},
		"under a policy": func(p *corev1.Pod) { p.Namespace = "closed" },
		"host network":   func(p *corev1.Pod) { p.Spec.HostNetwork = true },
		"sandbox":        func(p *corev1.Pod) { p.Spec.RuntimeClassName = new("gvisor") },
		"ended":          func(p *corev1.Pod) { p.Status.ContainerStatuses = nil },
		"privileged": func(p *corev1.Pod) {
			p.Spec.InitContainers = []corev1.Container{{SecurityContext: &corev1.SecurityContext{Privileged: new(true)}}}
		},
	} {
		p := corev1.Pod{Spec: corev1.PodSpec{NodeName: "w"}, Status: corev1.PodStatus{
			PodIP: "10.244.1.7", ContainerStatuses: []corev1.ContainerStatus{{
				State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
			}},
		}}
		change(&p)
		if v := chooseVantages(nodes, []corev1.Pod{p}, policies)[0]; v.pod.IsValid() != (name == "ordinary") ||
			!v.address.IsValid() {
			t.Errorf("%s: %+v", name, v)
		}
	}
}

func TestALargeClusterIsSampled(t *testing.T) {
	var nodes []kube.NodeNetwork
	for i := range 500 {
		nodes = append(nodes, kube.NodeNetwork{Name: fmt.Sprint("n", i)})
	}
	if a, b := sample(nodes, "n499"), sample(nodes, "n499"); len(a) != mostTested || !slices.Contains(a, nodes[499]) ||
		slices.Equal(a, b) {
		t.Errorf("%v\n%v", a, b)
	}
}

func TestANodeIsBlamedOnlyIfAllPathsHaveIt(t *testing.T) {
	for want, paths := range map[string][][2]string{"b": {{"a", "b"}, {"b", "c"}}, "": {{"a", "b"}, {"b", "a"}}} {
		if got := brokenPaths(paths); got.Node != want {
			t.Errorf("%v: %+v", paths, got)
		}
	}
}
