package nodesummary

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

func worker(addresses ...string) *corev1.Node {
	n := new(corev1.Node)
	for _, a := range addresses {
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Address: a})
	}
	return n
}

func controlPlane(name, taint string, effect corev1.TaintEffect) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{controlPlaneRole: ""}},
		Spec:       corev1.NodeSpec{Taints: []corev1.Taint{{Key: taint, Effect: effect}}},
	}
}

// greedyWorkers returns workers that report 100 addresses each.
func greedyWorkers(count int) (nodes []*corev1.Node) {
	for i := range count {
		var addresses []string
		for j := range 100 {
			addresses = append(addresses, fmt.Sprintf("2001:db8::%x:%x", i, j))
		}
		nodes = append(nodes, worker(addresses...))
	}
	return nodes
}

func TestSummarize(t *testing.T) {
	unlabelled := controlPlane("w-1", controlPlaneRole, corev1.TaintEffectNoSchedule)
	unlabelled.Labels = nil
	got := summarize([]*corev1.Node{
		worker("10.0.0.2", "w-2", "2001:DB8:0::2"), worker("::ffff:10.0.0.1", "10.0.0.2", "fe80::1%a 192.0.2.1"), unlabelled,
		controlPlane("cp-2", controlPlaneRole, corev1.TaintEffectNoExecute),
		controlPlane("cp-1", controlPlaneRole, corev1.TaintEffectNoSchedule),
		controlPlane("cp-3", controlPlaneRole, corev1.TaintEffectPreferNoSchedule),
		controlPlane("cp-4", "other", corev1.TaintEffectNoSchedule),
	})
	want := map[string]string{Addresses: "10.0.0.1 10.0.0.2 2001:db8::2 fe80::1", TaintedControlPlanes: "cp-1 cp-2"}
	if !maps.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if n := len(strings.Fields(summarize(greedyWorkers(1))[Addresses])); n != maxNodeAddresses {
		t.Errorf("one Node has %d addresses in the list", n)
	}
}

func TestCheck(t *testing.T) {
	nodes := []corev1.Node{*worker("10.0.0.1")}
	current := map[string]string{Addresses: "10.0.0.1", TaintedControlPlanes: "", "owner": "ops"}
	if err := Check(current, nodes); err != nil {
		t.Error(err)
	}
	for _, wrong := range []map[string]string{nil, {Addresses: "10.0.0.1"}, {Addresses: "10.0.0.2", TaintedControlPlanes: ""}} {
		if Check(wrong, nodes) == nil {
			t.Errorf("%q was accepted", wrong)
		}
	}
	for _, n := range greedyWorkers(1000) {
		nodes = append(nodes, *n)
	}
	if err := Check(current, nodes); !strings.Contains(fmt.Sprint(err), "would exceed") {
		t.Errorf("with too many addresses: %v", err)
	}
}

func TestPublish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bare := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: Namespace, Annotations: map[string]string{"owner": "ops"}}}
		client := fake.NewClientset(bare)
		var refuse atomic.Bool
		var writes atomic.Int32
		client.PrependReactor("update", "*", func(clienttesting.Action) (bool, runtime.Object, error) {
			writes.Add(1)
			return refuse.Swap(false), nil, errors.New("refused")
		})
		namespaces := client.CoreV1().Namespaces()
		expect := func(when string, delay time.Duration, want map[string]string) {
			t.Helper()
			time.Sleep(delay)
			synctest.Wait()
			want["owner"], want[TaintedControlPlanes] = "ops", ""
			if got, err := namespaces.Get(t.Context(), Namespace, metav1.GetOptions{}); err != nil || !maps.Equal(got.Annotations, want) {
				t.Fatalf("%s: got %v (%v), want %q", when, got, err, want)
			}
		}
		var nodes atomic.Value
		nodes.Store([]*corev1.Node{worker("10.0.0.1")})
		go Publish(t.Context(), namespaces, func() ([]*corev1.Node, error) { return nodes.Load().([]*corev1.Node), nil })
		expect("at rest", 3*resync, map[string]string{Addresses: "10.0.0.1"})
		if n := writes.Load(); n != 1 {
			t.Errorf("%d writes, want one", n)
		}

		refuse.Store(true)
		nodes.Store([]*corev1.Node{worker("10.0.0.2")})
		expect("after a failed write", 2*interval, map[string]string{Addresses: "10.0.0.2"})

		if _, err := namespaces.Update(t.Context(), bare, metav1.UpdateOptions{}); err != nil {
			t.Fatal(err)
		}
		expect("after its removal", resync, map[string]string{Addresses: "10.0.0.2"})

		nodes.Store(greedyWorkers(1000))
		expect("with too many addresses", interval, map[string]string{})
	})
}
