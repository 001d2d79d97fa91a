package kube

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
)

// TestOverviewIgnoresOtherNamespaces checks that a user's objects are not taken for those of kube-system.
func TestOverviewIgnoresOtherNamespaces(t *testing.T) {
	lease := func(namespace, holder string) *coordinationv1.Lease {
		return &coordinationv1.Lease{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "kube-scheduler"},
			Spec:       coordinationv1.LeaseSpec{HolderIdentity: &holder},
		}
	}
	pod := func(namespace, node string, ready corev1.ConditionStatus) *corev1.Pod {
		return &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: node, Labels: map[string]string{"k8s-app": "slipway-network"}},
			Spec:       corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Command: []string{"--policies"}}}},
			Status:     corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}},
		}
	}
	client := &Client{Typed: fake.NewClientset(lease("app", "w-1_x"), lease("kube-system", "cp-1_x"),
		pod("app", "w-1", "True"), pod("app", "w-2", "False"), pod("kube-system", "cp-1", "True"))}
	o, err := client.ReadOverview(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := o.CheckSystemReady(nil, time.Now()); err != nil {
		t.Error(err)
	}
	if got := o.Leader("kube-scheduler"); got != "cp-1" {
		t.Errorf("the leader is %q, want cp-1", got)
	}
	if got := o.NodesReadyWithFlag("slipway-network", "--policies"); !slices.Equal(got, []string{"cp-1"}) {
		t.Errorf("ready on %q, want cp-1", got)
	}
}

// TestSnapshotSharesOverview checks that a snapshot has the overview's objects, and that no list is read twice.
func TestSnapshotSharesOverview(t *testing.T) {
	var requested sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, twice := requested.LoadOrStore(r.URL.Path, true); twice {
			t.Errorf("%s is read twice", r.URL.Path)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"items": [{"metadata": {"name": "a"}}]}`)
	}))
	defer server.Close()
	client, err := ConnectWithConfig(&rest.Config{Host: server.URL, QPS: -1})
	if err != nil {
		t.Fatal(err)
	}
	o, err := client.ReadOverview(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	s, err := client.Snapshot(t.Context(), func(context.Context) (*Overview, error) { return o, nil }, false)
	if err != nil {
		t.Fatal(err)
	}
	lengths := []int{
		len(s.Nodes.Items), len(s.Pods.Items), len(s.Deployments.Items), len(s.DaemonSets.Items),
		len(s.Policies.Items), len(s.Leases.Items), len(s.Services.Items),
	}
	if slices.Contains(lengths, 0) {
		t.Errorf("a list is empty: %v", lengths)
	}
}

func TestFailedWebhook(t *testing.T) {
	for message, want := range map[string]string{
		`Internal error occurred: failed calling webhook "guard.test": Post "https://guard": EOF`: "guard.test",
		`admission webhook "guard.test" denied the request`:                                       "",
	} {
		if got := FailedWebhook(errors.New(message)); got != want {
			t.Errorf("%s: got %q, want %q", message, got, want)
		}
	}
}
