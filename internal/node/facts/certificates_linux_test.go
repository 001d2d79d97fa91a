package facts

import (
	"crypto/tls"
	"encoding/json"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki"
)

func TestReportCertificates(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	settings := config.PKI{Algorithm: "ecdsa-p256", CALifetime: time.Hour, Lifetime: time.Hour}
	set, err := pki.Create(&config.Cluster{PKI: settings}, time.Now())
	check(err)
	check(set.BeginRotation([]pki.Key{pki.KeyKubernetesCA}, settings, time.Now()))
	pair := set.SharedLeaf(pki.SuperAdmin)
	both := slices.Concat(pair.Cert, pair.Key)
	embedding, err := pki.Kubeconfig("c", "https://a", pair.Cert, "u", pair)
	check(err)
	referring := []byte("users: [{name: u, user: {client-certificate: " + pki.KubeletClientCurrent + "}}]")
	m := machine.Machine{Root: t.TempDir()}
	for path, text := range map[string][]byte{
		layout.PKI + "/ca.crt": set.TrustBundle(pki.KubernetesCA), pki.KeyringPath: set.Keyring(),
		layout.PKI + "/apiserver.crt": pair.Cert, layout.EtcdKeys + "/peer.crt": pair.Cert, layout.PKI + "/own.crt": pair.Cert,
		layout.PKI + "/front-proxy-client.crt": []byte("damaged"), layout.Kubernetes + "/scheduler.conf": embedding,
		layout.PKI + "/copy-of-ca.crt": set.TrustBundle(pki.KubernetesCA),
		layout.KubeletConf:             referring, pki.KubeletClientCurrent: both, pki.KubeletServerCurrent: both,
		layout.KubeletPKI + "/kubelet.crt": pair.Cert, // left over
		layout.KubeletConfig:               []byte("rotateCertificates: true\nserverTLSBootstrap: true\n"),
		renewalTimer:                       {}, node.RenewalFile: []byte(`{"time": "2030-01-01T00:00:00Z", "error": "disk full"}`),
	} {
		check(os.MkdirAll(filepath.Dir(m.Path(path)), 0o755))
		check(os.WriteFile(m.Path(path), text, 0o600))
	}

	r := ReportCertificates(t.Context(), m, node.CertificateRequest{})
	var got []string
	for path, c := range r.Files {
		got = append(got, filepath.Base(path)+":"+c.Name+":"+string(c.RenewedBy))
	}
	slices.Sort(got)
	want := []string{"apiserver.crt:apiserver:timer", "ca.crt:kubernetes-ca:", "kubelet-server-current.pem:kubelet-serving:kubelet",
		"kubelet.conf:kubelet:kubelet", "own.crt::", "peer.crt:etcd/peer:timer", "scheduler.conf:scheduler:timer"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
	if len(r.Unreadable) != 1 || r.Renewal.Error != "disk full" || r.Keyring.Phase != "trust" || len(r.Keyring.Standby) != 1 {
		t.Errorf("%v, %+v, %+v", r.Unreadable, r.Renewal, r.Keyring)
	}
	text, err := json.Marshal(r)
	if check(err); strings.Contains(string(text), "PRIVATE") || strings.Contains(string(text), "LS0tLS") { // PEM in base64
		t.Error("the report has a key")
	}
}

// TestFetchCertificate asks a server that refuses clients without a certificate, as etcd does.
func TestFetchCertificate(t *testing.T) {
	server := httptest.NewUnstartedServer(nil)
	server.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert, MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12}
	server.StartTLS()
	address := netip.MustParseAddrPort(server.Listener.Addr().String())
	got, err := fetchCertificate(t.Context(), address)
	if err != nil || got.Fingerprint != describeCertificate(server.Certificate()).Fingerprint {
		t.Errorf("got %+v, %v", got, err)
	}
	server.Close()
	if _, err := fetchCertificate(t.Context(), address); err == nil {
		t.Error("a closed port gives no error")
	}
}
