package cloud

import (
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	cloudprovider "k8s.io/cloud-provider"
)

func with(text string) provider {
	return provider{fake.NewSimpleClientset(&corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceSystem, Name: inventoryName}, Data: map[string]string{inventoryKey: text},
	})}
}

func TestDeclaredAndJoinedNodes(t *testing.T) {
	p := with(`{"idPrefix": "slipway://c/", "labels": {"declared": {"topology.kubernetes.io/zone": "rack-1"}}}`)
	for name, zone := range map[string]string{"declared": "rack-1", "joined": ""} {
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
		if m, err := p.InstanceMetadata(t.Context(), n); err != nil || m.ProviderID != "slipway://c/"+name || m.Zone != zone {
			t.Errorf("%s: %+v, %v", name, m, err)
		}
		if exists, err := p.InstanceExists(t.Context(), n); !exists || err != nil {
			t.Errorf("%s would be deleted: %v", name, err)
		}
	}
}

func TestAnUnreadableInventoryIsAnError(t *testing.T) {
	for name, p := range map[string]provider{"missing": {fake.NewSimpleClientset()}, "empty": with("{}"), "cut off": with(`{"idPrefix": "s`)} {
		_, exists := p.InstanceExists(t.Context(), &corev1.Node{})
		_, metadata := p.InstanceMetadata(t.Context(), &corev1.Node{})
		if exists == nil || metadata == nil || errors.Is(errors.Join(exists, metadata), cloudprovider.InstanceNotFound) {
			t.Errorf("%s: %v, %v", name, exists, metadata)
		}
	}
}
