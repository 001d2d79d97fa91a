package kube

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// No kubelet confirms the end of the pod, so it stays Terminating after its eviction.
func TestDrainWithoutKubelet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"}, Spec: corev1.PodSpec{NodeName: "cp-2"}}
		api := fake.NewClientset(pod, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "cp-2"}})
		api.Resources = []*metav1.APIResourceList{{GroupVersion: "v1", APIResources: []metav1.APIResource{
			{Name: "pods/eviction", Kind: "Eviction", Group: "policy", Version: "v1"},
		}}}
		budgetAllows, evictions := false, 0
		api.PrependReactor("create", "pods", func(a clienttesting.Action) (bool, runtime.Object, error) {
			if evictions++; evictions > 100 {
				t.Error("a refused eviction is retried without a pause")
				return true, nil, apierrors.NewBadRequest("this ends the drain")
			}
			if !budgetAllows {
				return true, nil, apierrors.NewTooManyRequests("the disruption budget allows no eviction", 0)
			}
			pod.DeletionTimestamp = &metav1.Time{Time: time.Now().Add(30 * time.Second)}
			return true, nil, api.Tracker().Update(a.GetResource(), pod, pod.Namespace)
		})
		client := &Client{Typed: api}

		if err := client.DrainDisconnected(t.Context(), "cp-2", time.Minute); err == nil || !strings.Contains(err.Error(), "disruption budget") {
			t.Errorf("DrainDisconnected ends with %v, want the budget's refusal", err)
		}
		budgetAllows = true
		if err := client.DrainDisconnected(t.Context(), "cp-2", time.Minute); err != nil || time.Now().Before(pod.DeletionTimestamp.Time) {
			t.Errorf("DrainDisconnected ends at %v with %v, want success after %v", time.Now(), err, pod.DeletionTimestamp)
		}
		if client.Drain(t.Context(), "cp-2", time.Minute) == nil {
			t.Error("Drain has not waited for the pod")
		}
	})
}
