package status

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
)

func TestStatusNamesIgnoredLeases(t *testing.T) {
	node := func(name, podCIDR string) *corev1.Node {
		return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: corev1.NodeSpec{PodCIDR: podCIDR},
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
	}
	for name, c := range map[string]struct {
		configMap, network string
		ignored            int
	}{
		"flannel":               {"flannel", "10.244.0.0/16", 1},
		"another pod network":   {"other", "10.244.0.0/16", 0},
		"a wrong configuration": {"flannel", "10.9.0.0/16", 0},
	} {
		t.Run(name, func(t *testing.T) {
			client := &kube.Client{Typed: fake.NewClientset(node("cp-1", "10.244.0.0/24"), node("w-1", "10.0.0.11/32"),
				&corev1.ConfigMap{
					ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: c.configMap},
					Data:       map[string]string{"net-conf.json": `{"Network": "` + c.network + `"}`},
				})}
			o, err := client.ReadOverview(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			var s status.Status
			if statusSubnetLeases(o, &s); len(s.Problems) != c.ignored {
				t.Fatalf("got %+v, want %d problems", s.Problems, c.ignored)
			}
			for _, p := range s.Problems {
				if p.Node != "w-1" || !strings.Contains(p.Message(), "10.0.0.11/32") ||
					!strings.Contains(p.Remedy, "ends the controller managers at their next start") {
					t.Errorf("got %+v", p)
				}
			}
			if pinged := o.NodeNetworks(); len(pinged) != 2-c.ignored {
				t.Errorf("status pings %+v", pinged)
			}
		})
	}
}
