package fleettest

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/config/kubeversion"
)

// NewInitCluster returns a cluster of one control plane, as slipway init makes it. endpoint is its virtual IP with port, or ""
// for none.
func NewInitCluster(t *testing.T, endpoint string) *config.Cluster {
	t.Helper()
	c := &config.Cluster{Name: "test", Kubernetes: kubeversion.Default(),
		Nodes: []config.Node{NewNode("cp-1", config.ControlPlane, "10.0.0.11")}}
	c.LoadBalancer.Kind = config.Direct
	if endpoint != "" {
		c.Endpoint, c.LoadBalancer.Kind = netip.MustParseAddrPort(endpoint), config.VIP
	}
	out, err := config.Complete("flags", c,
		config.LoadOptions{Growing: true, StateDir: "/var/lib/slipway/cluster/state"})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// NewDeclarationAPI returns a fake API client that holds these Nodes and the declaration of a cluster with that Kubernetes
// version.
func NewDeclarationAPI(t *testing.T, version string, more ...corev1.Node) *kube.Client {
	t.Helper()
	declared := NewInitCluster(t, "10.0.0.100:6443")
	declared.Kubernetes = version
	m := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Name: layout.DeclarationConfigMap, Namespace: metav1.NamespaceSystem},
		Data:       map[string]string{components.DeclarationKey: string(config.Write(declared))},
	}
	client := &kube.Client{Typed: fake.NewClientset(m)}
	for _, n := range more {
		if _, err := client.Typed.CoreV1().Nodes().Create(t.Context(), &n, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	return client
}
