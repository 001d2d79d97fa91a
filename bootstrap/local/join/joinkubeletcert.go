package join

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"path/filepath"
	"time"

	certificatesv1 "k8s.io/api/certificates/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/certificate"
	"k8s.io/client-go/util/certificate/csr"
	"k8s.io/client-go/util/keyutil"
	"k8s.io/utils/ptr"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/pki"
)

// ensureClientCertificate requests the kubelet's first client certificate with the token, and writes it where the
// kubelet renews it. The kubelet could request it, but would need the token on disk. The certificate lasts one hour,
// the most that a token may ask for. A valid one from an earlier attempt is kept.
func ensureClientCertificate(ctx context.Context, f *fleet.Fleet, client kubernetes.Interface, node string) error {
	return requestClientCertificate(ctx, f, client, node, time.Minute, ptr.To(time.Hour))
}

// renewClientCertificate uses the first certificate to request one that lasts longer, because the machine may be off
// for more than an hour.
func renewClientCertificate(ctx context.Context, f *fleet.Fleet, m *fleet.Machine) error {
	client, err := m.KubeletClient()
	if err != nil {
		return err
	}
	return requestClientCertificate(ctx, f, client.Typed, m.Node.Name, 2*time.Hour, nil)
}

// requestClientCertificate requests and stores the kubelet's client certificate, unless the current one is valid for
// at least minValid. A nil lifetime asks for the signer's default.
func requestClientCertificate(
	ctx context.Context, f *fleet.Fleet, client kubernetes.Interface, node string, minValid time.Duration, lifetime *time.Duration,
) error {
	dir := filepath.Dir(f.Local.Path(components.KubeletClientCurrent))
	if err := durable.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	store, err := certificate.NewFileStore("kubelet-client", dir, dir, "", "")
	if err != nil {
		return fmt.Errorf("keep the kubelet's certificate: %w", err)
	}
	user := "system:node:" + node
	if pair, err := store.Current(); err == nil && validFor(f, pair, user, minValid) {
		return nil
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	keyText, err := keyutil.MarshalPrivateKeyToPEM(key)
	if err != nil {
		return err
	}
	request, err := cert.MakeCSR(key, &pkix.Name{CommonName: user, Organization: []string{"system:nodes"}}, nil, nil)
	if err != nil {
		return err
	}
	usages := []certificatesv1.KeyUsage{certificatesv1.UsageDigitalSignature, certificatesv1.UsageClientAuth}
	name, uid, err := csr.RequestCertificateWithContext(ctx, client, request, "",
		certificatesv1.KubeAPIServerClientKubeletSignerName, lifetime, usages, key)
	if err != nil {
		return fmt.Errorf("ask for the kubelet's certificate: %w", err)
	}
	ctx, cancel := f.WithTimeout(ctx)
	defer cancel()
	text, err := csr.WaitForCertificate(ctx, client, name, uid)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the cluster did not decide about the kubelet's certificate, request %s: %w; on a control plane, kubectl -n kube-system logs -l k8s-app=kubelet-approver tells why", name, err)
	}
	if err != nil {
		return fmt.Errorf("the kubelet's certificate, request %s: %w", name, err)
	}
	if _, err := store.Update(text, keyText); err != nil {
		return err
	}
	return durable.SyncDir(dir) // the store syncs the certificate, but not the link to it
}

// validFor reports whether pair is a client certificate of this cluster for user, and is valid for at least minValid.
func validFor(f *fleet.Fleet, pair *tls.Certificate, user string, minValid time.Duration) bool {
	if pair.Leaf == nil || pair.Leaf.Subject.CommonName != user || time.Until(pair.Leaf.NotAfter) < minValid {
		return false
	}
	_, err := pair.Leaf.Verify(x509.VerifyOptions{Roots: f.CertPool(pki.KubernetesCA),
		KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
	return err == nil
}
