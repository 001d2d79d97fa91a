package approver

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/distro/kube/issued"
)

func renewal(t *testing.T, node string, seconds *int32) *certificatesv1.CertificateSigningRequest {
	return joining(t, node, func(s *spec, _ *x) {
		s.Username, s.Groups, s.ExpirationSeconds = nodeUser+node, []string{nodeGroup}, seconds
	})
}

// wantRecorded wants an entry whose text contains part, and that ends after lifetime.
func wantRecorded(t *testing.T, a *approver, part string, lifetime time.Duration) {
	t.Helper()
	list, err := issued.Record{Client: a.client}.List(t.Context())
	if !slices.ContainsFunc(list, func(c issued.Certificate) bool {
		late := time.Until(c.NotAfter) - lifetime
		return strings.Contains(c.String(), part) && late > -10*time.Minute && late <= time.Hour
	}) {
		t.Errorf("the record has %v, %v; want %q for %s", list, err, part, lifetime)
	}
}

func wantDecision(t *testing.T, a *approver, csr *certificatesv1.CertificateSigningRequest, want string) {
	t.Helper()
	if got := decides(t, a, csr); !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// editFacts replaces text in the cluster's declaration. It may be called from a reactor.
func editFacts(t *testing.T, a *approver, old, with string) {
	t.Helper()
	tracker, configMaps := a.client.(*fake.Clientset).Tracker(), corev1.SchemeGroupVersion.WithResource("configmaps")
	o, err := tracker.Get(configMaps, metav1.NamespaceSystem, clusterMap)
	if err != nil {
		t.Fatal(err)
	}
	data := o.(*corev1.ConfigMap).Data
	data[clusterKey] = strings.Replace(data[clusterKey], old, with, 1)
	if err := tracker.Update(configMaps, o, metav1.NamespaceSystem); err != nil {
		t.Fatal(err)
	}
}

// TestFutureControlPlaneIsRecorded: a token holder joins as cp-4, collects certificates, and tries to erase the evidence.
func TestFutureControlPlaneIsRecorded(t *testing.T) {
	a := deciding(t)
	wantDecision(t, a, joining(t, "cp-4", nil), "approved")
	wantRecorded(t, a, `client certificate for cp-4, requested by "system:bootstrap:abcdef"`, time.Hour)

	a.nodes = deciding(t, node("cp-4", "10.0.0.14")).nodes
	wantDecision(t, a, serving(t, "cp-4", "10.0.0.14", func(_ *spec, r *x) { r.IPAddresses = nil }), "approved")
	wantRecorded(t, a, "serving certificate for cp-4,", issued.DefaultLifetime)
	wantDecision(t, a, serving(t, "cp-4", "10.0.0.14", nil), "approved")
	wantDecision(t, a, renewal(t, "cp-4", nil), "approved")

	wantDecision(t, a, renewal(t, "cp-4", ptr.To[int32](600)), "approved")
	wantDecision(t, a, joining(t, "cp-4", nil), "approved") // the API has no such Node any more
	wantRecorded(t, a, `client certificate for cp-4, requested by "system:bootstrap:abcdef"`, issued.DefaultLifetime)
	wantRecorded(t, a, "serving certificate for cp-4 and 10.0.0.14", issued.DefaultLifetime)
}

func TestRecordedEndFollowsTheSigner(t *testing.T) {
	a := deciding(t, node("w-3"), node("w-4"))
	editFacts(t, a, `"signingDuration": 31536000000000000`, `"signingDuration": 63072000000000000`)
	wantDecision(t, a, renewal(t, "w-3", ptr.To[int32](1<<31-1)), "approved")
	wantRecorded(t, a, "for w-3", 2*issued.DefaultLifetime)
	wantDecision(t, a, renewal(t, "w-4", ptr.To[int32](86400)), "approved")
	wantRecorded(t, a, "for w-4", 24*time.Hour)
}

func TestSignedCertificateIsRecorded(t *testing.T) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	leaf := &x509.Certificate{
		Subject: subject("w-3"), DNSNames: []string{"API.example.com"}, IPAddresses: []net.IP{net.ParseIP("10.0.0.14")},
		NotAfter: time.Now().Add(3 * issued.DefaultLifetime),
	}
	der, err := x509.CreateCertificate(rand.Reader, leaf, leaf, public, key)
	if err != nil {
		t.Fatal(err)
	}
	a, csr := deciding(t), serving(t, "w-3", "10.0.0.14", nil)
	csr.Status.Certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := errors.Join(a.requests.Add(csr), a.look(t.Context(), csr.Name)); err != nil {
		t.Fatal(err)
	}
	wantRecorded(t, a, "for w-3 and 10.0.0.14", 3*issued.DefaultLifetime)
	wantRecorded(t, a, "for api.example.com", 3*issued.DefaultLifetime)
}

func TestNoApprovalWithoutRecord(t *testing.T) {
	a := deciding(t, node("w-1", "10.0.0.21"))
	a.client.(*fake.Clientset).PrependReactor("update", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, errors.New("etcd is full")
	})
	for _, csr := range []*certificatesv1.CertificateSigningRequest{
		joining(t, "cp-4", nil), renewal(t, "w-1", nil), serving(t, "w-1", "10.0.0.21", nil),
	} {
		wantDecision(t, a, csr, "undecided: write ConfigMap slipway-issued")
	}
}

func TestControlPlaneDeclaredDuringDecision(t *testing.T) {
	a := deciding(t)
	a.client.(*fake.Clientset).PrependReactor("update", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		editFacts(t, a, `"cp-3"`, `"cp-3", "cp-4"`)
		return false, nil, nil
	})
	wantDecision(t, a, joining(t, "cp-4", nil), "undecided")
	wantDecision(t, a, joining(t, "cp-4", nil), "refused: cp-4 is a control plane")
}

func TestFullRecordStopsOnlyJoins(t *testing.T) {
	a := deciding(t, node("w-3", "10.0.0.23"))
	flood := issued.Certificate{Kind: issued.Client, Name: "x", Requester: strings.Repeat("x", 500<<10), NotAfter: time.Now().Add(time.Hour)}
	if err := (issued.Record{Client: a.client}).Add(t.Context(), flood); err != nil {
		t.Fatal(err)
	}
	wantDecision(t, a, joining(t, "cp-4", nil), "refused: the record of certificates is full")
	wantDecision(t, a, renewal(t, "w-3", nil), "approved")
	wantDecision(t, a, serving(t, "w-3", "10.0.0.23", nil), "approved")
}
