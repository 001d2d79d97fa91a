package rotate

import (
	"context"
	"crypto/x509"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/pki"
)

// oldKeys recognises what the outgoing keys of a rotation have signed.
type oldKeys struct {
	cas     []*x509.Certificate
	current []*x509.Certificate
	tokenID string // "" unless the service account key rotates
}

func newOldKeys(keys *pki.Set) oldKeys {
	old := oldKeys{tokenID: keyID(keys.OldPublicKey(pki.KeyServiceAccount))}
	for _, a := range pki.Authorities() {
		old.cas = append(old.cas, pki.FindCertificates(keys.OldPublicKey(a.Key()))...)
		old.current = append(old.current, pki.FindCertificates(keys.CA(a.Name).Cert)...)
	}
	return old
}

// judge returns how the contents of an object depend on the old keys; why is "" if they do not.
func (old oldKeys) judge(contents ...[]byte) (why string, breaks bool) {
	var certs []*x509.Certificate
	for _, text := range contents {
		if hasToken(text, old.tokenID) {
			return "holds a token of the old key", true
		}
		certs = append(certs, pki.FindCertificates(text)...)
	}
	for _, cert := range certs {
		signed := slices.ContainsFunc(old.cas, func(ca *x509.Certificate) bool { return cert.CheckSignatureFrom(ca) == nil })
		if signed && !cert.IsCA && time.Now().Before(cert.NotAfter) {
			return fmt.Sprintf("holds a certificate of an old CA for %q", cert.Subject.CommonName), true
		}
	}
	has := func(cas []*x509.Certificate) bool {
		return slices.ContainsFunc(certs, func(cert *x509.Certificate) bool { return pki.SharesKey(cert, cas) })
	}
	if has(old.cas) && !has(old.current) { // Kubernetes updates the objects that have both
		return "trusts only an old CA", false
	}
	return "", false
}

// findInObjects returns the Secrets, ConfigMaps, webhooks and aggregated API servers that use old keys.
func (old oldKeys) findInObjects(ctx context.Context, client *kube.Client) (found Dependents, _ error) {
	if len(old.cas) == 0 && old.tokenID == "" {
		return nil, nil
	}
	add := func(what, remedy string, contents ...[]byte) {
		if why, breaks := old.judge(contents...); why != "" {
			found = append(found, Dependent{what, why, remedy, breaks})
		}
	}
	const replace = "issue it again, or delete it"
	if err := client.EachSecret(ctx, func(s *corev1.Secret) error {
		remedy := replace
		if s.Type == corev1.SecretTypeServiceAccountToken {
			remedy = fmt.Sprintf(`kubectl -n %s patch secret %s -p '{"data":{"token":null}}', and hand out the new token`, s.Namespace, s.Name)
		}
		add("Secret "+s.Namespace+"/"+s.Name, remedy, slices.Collect(maps.Values(s.Data))...)
		return nil
	}); err != nil {
		return nil, err
	}
	if err := client.EachConfigMap(ctx, func(cm *corev1.ConfigMap) error {
		contents := slices.Collect(maps.Values(cm.BinaryData))
		for _, text := range cm.Data {
			contents = append(contents, []byte(text))
		}
		if cm.Name != kube.RootCAConfigMap {
			add("ConfigMap "+cm.Namespace+"/"+cm.Name, replace, contents...)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	bundles, err := client.CABundles(ctx)
	for _, name := range slices.Sorted(maps.Keys(bundles)) {
		add(name, "give its server a new certificate, and replace its caBundle", bundles[name])
	}
	return found, err
}
