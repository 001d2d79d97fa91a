package approver

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"testing"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/distro/kube/issued"
)

type (
	spec = certificatesv1.CertificateSigningRequestSpec
	x    = x509.CertificateRequest
)

// request is a request in PEM inside of what the API server says about who asks, after change.
func request(t *testing.T, s spec, template *x, change func(*spec, *x)) *certificatesv1.CertificateSigningRequest {
	t.Helper()
	if change != nil {
		change(&s, template)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.CreateCertificateRequest(rand.Reader, template, key)
	if err != nil {
		t.Fatal(err)
	}
	if s.Request == nil {
		s.Request = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE REQUEST", Bytes: der})
	}
	return &certificatesv1.CertificateSigningRequest{ObjectMeta: metav1.ObjectMeta{Name: "csr-1"}, Spec: s}
}

func subject(node string) pkix.Name {
	return pkix.Name{CommonName: "system:node:" + node, Organization: []string{"system:nodes"}}
}

// joining is what slipway join asks for with a token, after change.
func joining(t *testing.T, node string, change func(*spec, *x)) *certificatesv1.CertificateSigningRequest {
	return request(t, spec{
		Username: "system:bootstrap:abcdef", Groups: []string{"system:bootstrappers", joinersGroup, "system:authenticated"},
		SignerName: certificatesv1.KubeAPIServerClientKubeletSignerName,
		Usages:     []certificatesv1.KeyUsage{certificatesv1.UsageDigitalSignature, certificatesv1.UsageClientAuth}, ExpirationSeconds: ptr.To(firstLifetime),
	}, &x{Subject: subject(node)}, change)
}

// serving is what the kubelet of a node asks for, after change.
func serving(t *testing.T, node, address string, change func(*spec, *x)) *certificatesv1.CertificateSigningRequest {
	return request(t, spec{
		Username: "system:node:" + node, Groups: []string{"system:nodes", "system:authenticated"}, SignerName: certificatesv1.KubeletServingSignerName,
		Usages: []certificatesv1.KeyUsage{certificatesv1.UsageDigitalSignature, certificatesv1.UsageServerAuth},
	}, &x{Subject: subject(node), DNSNames: []string{node}, IPAddresses: []net.IP{net.ParseIP(address)}}, change)
}

func node(name string, addresses ...string) *corev1.Node {
	n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name}}
	for _, a := range addresses {
		n.Status.Addresses = append(n.Status.Addresses, corev1.NodeAddress{Type: corev1.NodeInternalIP, Address: a})
	}
	return n
}

// deciding is an approver of the cluster that components' tests declare: control planes cp-1 to cp-3 at 10.0.0.11 to 13, workers w-1 and
// w-2 at 10.0.0.21 and 22, and the API at 10.0.0.100. nodes are its Nodes.
func deciding(t *testing.T, nodes ...*corev1.Node) *approver {
	t.Helper()
	facts, err := os.ReadFile("../../../components/testdata/vip/approver.json")
	if err != nil {
		t.Fatal(err)
	}
	client := fake.NewClientset(
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: clusterMap}, Data: map[string]string{clusterKey: string(facts)}},
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: addressMap}},
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: issued.ConfigMap}},
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: issued.ReservationMap}},
	)
	a := &approver{client: client, requests: cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)}
	listed := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	for _, n := range nodes {
		if err := listed.Add(n); err != nil {
			t.Fatal(err)
		}
		if _, err := client.CoreV1().Nodes().Create(t.Context(), n, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	a.nodes = corelisters.NewNodeLister(listed)
	return a
}

// decides has a decide about csr: "approved", "undecided: …", "refused: …", or "" for a request that others decide about.
func decides(t *testing.T, a *approver, csr *certificatesv1.CertificateSigningRequest) string {
	t.Helper()
	switch v, err := a.judge(t.Context(), csr); {
	case err != nil:
		return "undecided: " + err.Error()
	case v == nil:
		return ""
	case v.kind == certificatesv1.CertificateApproved:
		return "approved"
	default:
		return "refused: " + v.why
	}
}
