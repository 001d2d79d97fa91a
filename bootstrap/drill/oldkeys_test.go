package drill

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet/fleettest"
	"github.com/slipway/slipway/internal/drill/traffic"
	"github.com/slipway/slipway/pki"
)

// A proof needs a real refusal of the old key, and a success with the new one.
func TestProofsAgainstTLSServer(t *testing.T) {
	f := fleettest.New(t)
	old, m := f.Certs, f.ControlPlanes()[0]
	issuing := fleettest.Rotated(t, old, 2, pki.KeyEtcdCA)
	serving, err := issuing.IssueLeaf(f.Cluster, m.Node, pki.EtcdServer, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(serving.Cert, serving.Key)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		trusts []byte
		status int
		want   string
	}{
		"only the new CA":    {issuing.CA(pki.EtcdCA).Cert, http.StatusOK, ""},
		"both CAs":           {issuing.TrustBundle(pki.EtcdCA), http.StatusOK, "the old key STILL WORKS"},
		"nobody is let in":   {issuing.TrustBundle(pki.EtcdCA), http.StatusUnauthorized, "not proven: the new key fails, too"},
		"a server that errs": {issuing.TrustBundle(pki.EtcdCA), http.StatusBadGateway, "not proven: the answer has the status 502"},
	} {
		server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(c.status) }))
		server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}, ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
		server.TLS.ClientCAs.AppendCertsFromPEM(c.trusts)
		server.Config.ErrorLog = log.New(io.Discard, "", 0)
		server.StartTLS()
		access := traffic.Access{Server: server.URL, CA: issuing.TrustBundle(pki.EtcdCA), Dial: traffic.Dialer()}
		got := trial{works: tryLeaf(f, m, pki.EtcdPeer, access, "/version", nil)}.prove(t.Context(), old, issuing)
		server.Close()
		if got.Problem != c.want {
			t.Errorf("%s: %q, want %q", name, got.Problem, c.want)
		}
	}
}
