package approver

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
)

func TestDeletedNodesLoseTheirFinalizers(t *testing.T) {
	now, earlier := metav1.Now(), metav1.NewTime(time.Now().Add(-finalizerTime))
	for name, test := range map[string]struct {
		meta metav1.ObjectMeta
		left int
	}{
		"not deleted":      {metav1.ObjectMeta{}, 1},
		"just deleted":     {metav1.ObjectMeta{DeletionTimestamp: &now}, 1},
		"deleted long ago": {metav1.ObjectMeta{DeletionTimestamp: &earlier}, 0},
		"exempt":           {metav1.ObjectMeta{DeletionTimestamp: &earlier, Labels: map[string]string{keepFinalizersLabel: ""}}, 1},
	} {
		n := &corev1.Node{ObjectMeta: test.meta}
		n.Name, n.Finalizers = "w-1", []string{"example.com/stay"}
		seen := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
		if err := seen.Add(n); err != nil {
			t.Fatal(err)
		}
		a := &approver{client: fake.NewSimpleClientset(n), nodes: corelisters.NewNodeLister(seen)}
		a.finalizeNodes(t.Context())
		got, err := a.client.CoreV1().Nodes().Get(t.Context(), "w-1", metav1.GetOptions{})
		if err != nil || len(got.Finalizers) != test.left {
			t.Errorf("%s: got the finalizers %q and %v, want %d", name, got.Finalizers, err, test.left)
		}
	}
}
