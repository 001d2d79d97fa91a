package kube

import (
	"crypto/x509"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
)

// A thief of the administrator's kubeconfig must not block the end of a rotation with a value that is no certificate.
func TestDamagedAuthenticationCAsAreDropped(t *testing.T) {
	api := fake.NewClientset(&corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: authenticationConfigMap},
		Data:       map[string]string{"client-ca-file": "x"},
	})
	if err := (&Client{Typed: api}).DropAuthenticationCAs(t.Context(), func(*x509.Certificate) bool { return false }); err != nil {
		t.Fatal(err)
	}
	cm, err := api.CoreV1().ConfigMaps(metav1.NamespaceSystem).Get(t.Context(), authenticationConfigMap, metav1.GetOptions{})
	if err != nil || cm.Data["client-ca-file"] != "" {
		t.Errorf("got %v and %v, want an empty value", cm, err)
	}
}
