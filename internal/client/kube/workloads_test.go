package kube

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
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
