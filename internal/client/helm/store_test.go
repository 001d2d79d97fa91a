package helm

import (
	"net/http"
	"net/http/httptest"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/slipway/slipway/internal/client/kube"
)

// TestHelmNeverReadsACopy makes the requests of Helm's storage driver, while a tenant changes the namespace's Secrets.
func TestHelmNeverReadsACopy(t *testing.T) {
	ctx, cluster := t.Context(), fake.NewClientset(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "web"}})
	store := Store{Client: &kube.Client{Typed: cluster}, Namespace: "web", Name: "shop"}
	server := httptest.NewServer(store.intercept(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusGone)
	})))
	defer server.Close()
	helm := kubernetes.NewForConfigOrDie(&rest.Config{Host: server.URL, QPS: -1}).CoreV1().Secrets("web")
	revision := func(number int, manifest string) *corev1.Secret {
		data, err := encodeRelease(map[string]any{"version": number, "manifest": manifest})
		if err != nil {
			t.Fatal(err)
		}
		return store.helmSecret(number, map[string]string{ChartLabel: "digest"}, data)
	}
	own := revision(1, "own")
	if _, err := helm.Create(ctx, own, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	if copied, err := store.copies().Get(ctx, own.Name, metav1.GetOptions{}); err != nil || !sameRelease(copied, own) {
		t.Errorf("the copy is %v, %v", copied, err)
	}
	for number := 1; number <= 2; number++ {
		if err := put(ctx, store.copies(), revision(number, "forged")); err != nil {
			t.Fatal(err)
		}
	}
	list, err := helm.List(ctx, metav1.ListOptions{LabelSelector: "name=shop,owner=helm"})
	if err != nil || len(list.Items) != 1 || !sameRelease(&list.Items[0], own) {
		t.Errorf("the list is %v, %v", list, err)
	}
	if got, err := helm.Get(ctx, own.Name, metav1.GetOptions{}); err != nil || !sameRelease(got, own) {
		t.Errorf("revision 1 is %v, %v", got, err)
	}
	if got, err := helm.Get(ctx, store.copyName(2), metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("revision 2 is %v, %v", got, err)
	}
	other := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "password"}}
	if _, err := helm.Create(ctx, other, metav1.CreateOptions{}); !apierrors.IsGone(err) {
		t.Errorf("a Secret of the chart has not reached the API: %v", err)
	}
	if err := helm.Delete(ctx, own.Name, metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	if history, err := store.Read(ctx); err != nil || len(history) > 0 {
		t.Errorf("left: %v, %v", history, err)
	}
}
