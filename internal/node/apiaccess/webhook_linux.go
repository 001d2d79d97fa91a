package apiaccess

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	authorizationv1 "k8s.io/api/authorization/v1"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/keyutil"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/pki/access"
)

// webhookKeyPath holds the webhook's certificate and key. The certificate signs itself and does not expire: only this
// machine's API server trusts it. Without TLS, a local user could take the port and allow the denied requests.
const webhookKeyPath = layout.PKI + "/access-webhook.key"

// maxReviewSize limits a request to the webhook, in bytes.
const maxReviewSize = 1 << 20

// ensureWebhook returns the webhook's certificate. It creates one if needed, and writes the API server's kubeconfig for
// it. The caller must hold the lock of [withLock].
func ensureWebhook(m machine.Machine) (tls.Certificate, error) {
	text, _ := os.ReadFile(m.Path(webhookKeyPath)) // one that cannot be read is made again
	pair, err := tls.X509KeyPair(text, text)
	if err != nil {
		if text, err = newWebhookKey(); err != nil {
			return pair, err
		}
		if pair, err = tls.X509KeyPair(text, text); err != nil {
			return pair, err
		}
	}
	if err := write(m, webhookKeyPath, 0o600, text); err != nil {
		return pair, err
	}
	kubeconfig, err := clientcmd.Write(api.Config{
		Clusters: map[string]*api.Cluster{"access": {
			Server: "https://" + layout.Loopback(layout.AccessWebhookPort), CertificateAuthorityData: encodeCertificate(pair.Leaf.Raw),
		}},
		Contexts: map[string]*api.Context{"access": {Cluster: "access"}}, CurrentContext: "access",
	})
	if err != nil {
		return pair, err
	}
	return pair, write(m, access.WebhookPath, 0o600, kubeconfig)
}

// newWebhookKey returns a self-signed certificate for loopback and its key, in PEM.
func newWebhookKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "slipway:access"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), // RFC 5280, 4.1.2.5
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := keyutil.MarshalPrivateKeyToPEM(key)
	return slices.Concat(encodeCertificate(der), private), err
}

func encodeCertificate(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// serveWebhook serves [deny] on loopback until ctx ends or the port fails.
func serveWebhook(ctx context.Context, m machine.Machine) error {
	var pair tls.Certificate
	if err := withLock(m, func() (err error) {
		pair, err = ensureWebhook(m)
		return err
	}); err != nil {
		return err
	}
	server := &http.Server{
		Addr: layout.Loopback(layout.AccessWebhookPort), Handler: http.HandlerFunc(deny), ReadTimeout: 10 * time.Second,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13},
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })() // a request that is cut off is denied, too
	return server.ListenAndServeTLS("", "")
}

// deny answers every SubjectAccessReview with a denial. The API server sends only those of revoked certificates.
func deny(w http.ResponseWriter, r *http.Request) {
	var review authorizationv1.SubjectAccessReview
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxReviewSize)).Decode(&review); err != nil {
		http.Error(w, "expected a SubjectAccessReview", http.StatusBadRequest)
		return
	}
	review.Status = authorizationv1.SubjectAccessReviewStatus{Denied: true, Reason: access.Reason}
	if name, isNode := strings.CutPrefix(review.Spec.User, access.NodePrefix); isNode {
		review.Status.Reason += ", with all others of this node's name. An administrator can allow the name again: " +
			"slipway certs revoke --undo node/" + name
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(review) // without an answer, the API server denies by itself
}
