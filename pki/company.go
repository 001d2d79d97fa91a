package pki

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/rsa"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/client-go/util/keyutil"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/base/textfile"
	"github.com/slipway/slipway/internal/config"
)

// CompanyChain is a company's intermediate CA, followed by its issuers up to the root.
type CompanyChain []*x509.Certificate

// ParseCompanyChain returns the chain in a PEM text, whose certificates may have any order.
func ParseCompanyChain(text []byte) (CompanyChain, error) {
	certs := FindCertificates(textfile.SplitPEM(text))
	if len(certs) == 0 {
		return nil, exit.New(exit.Input, "it holds no certificate in PEM",
			"convert DER with `openssl x509 -inform der -in FILE`, PKCS #12 with `openssl pkcs12 -nokeys -in FILE`, "+
				"and PKCS #7 with `openssl pkcs7 -print_certs -in FILE`, which needs -inform der for a binary file")
	}
	var chain CompanyChain
	for _, cert := range certs {
		if !maySign(cert) {
			return nil, exit.New(exit.Input, describe(cert)+" may not sign certificates",
				"name only CAs. Ask for an intermediate with CA:TRUE and the key usage keyCertSign")
		}
		if path := pathOf(cert, certs); len(path) > len(chain) {
			chain = path
		}
	}
	last := chain[len(chain)-1]
	stray := slices.IndexFunc(certs, func(cert *x509.Certificate) bool { return !slices.ContainsFunc(chain, cert.Equal) })
	switch {
	case !isSelfSigned(last):
		return nil, exit.New(exit.Input, fmt.Sprintf("it lacks %.100q, which has signed %s", last.Issuer.String(), describe(last)),
			"put the intermediate and all its issuers into one file, up to the root. They are only checked, and never trusted")
	case stray >= 0:
		return nil, exit.New(exit.Input, fmt.Sprintf("%s is no issuer of %s", describe(certs[stray]), describe(chain[0])),
			"keep only the intermediate and its issuers in the file")
	case len(chain) == 1:
		return nil, exit.New(exit.Input, describe(last)+" is a root CA: its key would be on every control plane, and all that it signs would be a login",
			"have it sign an intermediate CA for this cluster alone, and put both certificates into the file")
	}
	return chain, nil
}

// maySign reports whether cert may sign certificates. Without key usages, a CA may do everything.
func maySign(cert *x509.Certificate) bool {
	hasUsage := cert.KeyUsage == 0 || cert.KeyUsage&x509.KeyUsageCertSign != 0
	return cert.IsCA && hasUsage
}

func describe(cert *x509.Certificate) string { return fmt.Sprintf("%.100q", cert.Subject.String()) }

// Name returns the subject of the intermediate, in quotes.
func (c CompanyChain) Name() string { return describe(c[0]) }

// Hash returns the [Set.CAHash] of a cluster that has this CA.
func (c CompanyChain) Hash() string { return caHash(encodeCertificates(c[:1])) }

// ErrCompanyKey matches the errors of [CompanyChain.WithKey] that are about the key.
var ErrCompanyKey = errors.New("the key")

func keyError(fault, remedy string) error {
	return exit.Errorf(exit.Input, "%w %s", ErrCompanyKey, fault).WithRemedy(remedy)
}

// WithKey returns the CA for [CreateUnder] or [Set.BeginRotationTo]. keyText is the intermediate's key, in PEM. WithKey
// checks that a client which trusts only the root would accept the API servers of cluster. Errors never quote the key.
func (c CompanyChain) WithKey(keyText []byte, cluster *config.Cluster, now time.Time) (KeyPair, error) {
	key, err := parseCompanyKey(keyText)
	if err != nil {
		return KeyPair{}, err
	}
	ca := KeyPair{Cert: encodeCertificates(c), Key: key}
	if _, err := ca.parse(); err != nil {
		return KeyPair{}, keyError("does not belong to "+c.Name(), "name the key from which its request was made")
	}
	least := cluster.PKI.Lifetime / 10
	for below, cert := range c {
		var fault string
		switch {
		case now.Before(cert.NotBefore):
			fault = "is valid only from " + cert.NotBefore.UTC().Format(time.RFC3339)
		case now.After(cert.NotAfter):
			fault = "expired on " + cert.NotAfter.Format(time.DateOnly)
		case now.Add(least).After(cert.NotAfter):
			fault = "ends on " + cert.NotAfter.Format(time.DateOnly) + ", before a tenth of the certificates' lifetime has passed"
		case cert.MaxPathLen >= 0 && below > cert.MaxPathLen:
			fault = fmt.Sprintf("has a path length of %d, and the chain needs %d", cert.MaxPathLen, below)
		case len(cert.ExtKeyUsage)+len(cert.UnknownExtKeyUsage) > 0 && !slices.ContainsFunc(cert.ExtKeyUsage, allowsServers):
			fault = "has extended key usages without serverAuth"
		default:
			continue
		}
		return KeyPair{}, exit.New(exit.Input, describe(cert)+" "+fault, "ask its issuer for another certificate")
	}
	refused, err := refusedNames(ca, cluster, now)
	if len(refused) > 0 {
		err = exit.New(exit.Input, "its name constraints exclude these names of the API servers: "+sanitize.Line(strings.Join(refused, ", ")),
			"ask for an intermediate that permits them, and the names and addresses of later control planes")
	}
	return ca, err
}

func allowsServers(u x509.ExtKeyUsage) bool {
	return u == x509.ExtKeyUsageServerAuth || u == x509.ExtKeyUsageAny
}

// parseCompanyKey returns the key in text, in the form in which all programs of the cluster read it.
func parseCompanyKey(text []byte) ([]byte, error) {
	key, err := keyutil.ParsePrivateKeyPEM(text)
	switch {
	case err != nil && bytes.Contains(text, []byte("ENCRYPTED")):
		return nil, keyError("has a passphrase", `decrypt it into a variable, and name that as "env:CA_KEY": `+
			"`export CA_KEY=\"$(openssl pkey -in FILE)\"`")
	case err != nil:
		return nil, keyError("is not in PEM", "convert it with `openssl pkey -in FILE`")
	}
	bits := 0
	switch key := key.(type) {
	case *rsa.PrivateKey:
		bits = key.N.BitLen() / 8 // as strong as a curve of that size
	case *ecdsa.PrivateKey:
		bits = key.Curve.Params().BitSize
	}
	if bits < 256 {
		return nil, keyError("is neither RSA with at least 2048 bits nor ECDSA with at least 256",
			"ask for an intermediate with such a key")
	}
	return keyutil.MarshalPrivateKeyToPEM(key.(crypto.Signer))
}

// refusedNames returns the names of the API servers for which the root of ca accepts no certificate. The error is any
// other reason why it does not. A CA without its root has no such names.
func refusedNames(ca KeyPair, cluster *config.Cluster, now time.Time) (refused []string, _ error) {
	certs := FindCertificates(ca.Cert)
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool(), CurrentTime: now}
	for _, cert := range pathOf(certs[0], certs) {
		if options.Intermediates.AddCert(cert); isSelfSigned(cert) {
			options.Roots.AddCert(cert)
		}
	}
	var names []string
	for _, n := range cluster.ControlPlanes() {
		names = append(names, Leaf{SANs: APIServerSANs}.hosts(cluster, n)...)
	}
	if probe(ca, names, options) == nil {
		return nil, nil
	}
	if err := probe(ca, nil, options); err != nil {
		return nil, fmt.Errorf("its root does not accept what it signs: %w", err)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	return slices.DeleteFunc(names, func(name string) bool { return probe(ca, []string{name}, options) == nil }), nil
}

// probe verifies a server's certificate for names. Its key is thrown away.
func probe(ca KeyPair, names []string, options x509.VerifyOptions) error {
	cert, key, err := ca.signer()
	if err != nil {
		return err
	}
	o := order{cn: "probe", hosts: names, usages: leafUsages(Server), algorithm: "ecdsa-p256"}
	kp, err := authoritySigner{cert: cert, key: key}.issue(o, time.Hour, options.CurrentTime)
	if err != nil {
		return err
	}
	leaf, err := kp.certificate()
	if err == nil {
		_, err = leaf.Verify(options)
	}
	return err
}

// RefusedNames returns the names of the API servers of cluster that the constraints of its intermediate CA exclude.
func (s *Set) RefusedNames(cluster *config.Cluster, now time.Time) []string {
	if !isIntermediate(s.authorities[KubernetesCA].Cert) {
		return nil
	}
	refused, _ := refusedNames(s.authorities[KubernetesCA], cluster, now) // a takeover may know only a part of the chain
	return refused
}

// NewestChain returns the newest Kubernetes CA with its known issuers if it is an intermediate, and otherwise nil.
func (s *Set) NewestChain() CompanyChain {
	text := s.authorities[KubernetesCA].Cert
	if next, rotates := s.history.Standby[KeyKubernetesCA]; rotates && s.history.Phase == Trusting {
		text = next.Public
	}
	if !isIntermediate(text) {
		return nil
	}
	certs := FindCertificates(text)
	return pathOf(certs[0], certs)
}

// Warnings returns what the operator should know before the control planes get this CA. lifetime is that of certificates.
// A nil chain has none.
func (c CompanyChain) Warnings(lifetime time.Duration, now time.Time) (warnings []string) {
	if c == nil {
		return nil
	}
	if !slices.ContainsFunc(c, func(cert *x509.Certificate) bool { return len(cert.PermittedDNSDomains) > 0 }) {
		warnings = append(warnings, "The CA "+c.Name()+" has no name constraints, and its key is on every control plane. "+
			"Anybody with that key can issue certificates for any name, and the company's clients will trust those certificates")
	}
	if end := c[0].NotAfter; end.Before(now.Add(lifetime)) {
		warnings = append(warnings, "The CA "+c.Name()+" ends on "+end.Format(time.DateOnly)+", and the cluster stops then. "+
			"Have it signed again before, and run `slipway certs extend`")
	}
	return warnings
}

// Renews reports whether c is a later certificate of the Kubernetes CA of s.
func (c CompanyChain) Renews(s *Set) bool {
	own, err := s.authorities[KubernetesCA].certificate()
	return err == nil && isSameCA(c[0], own) && c[0].NotAfter.After(own.NotAfter)
}

// Suffices reports whether an extension of s needs no other certificate than c. It does if c renews the Kubernetes CA,
// or is that CA and far from its end, as it is when an extension is repeated.
func (c CompanyChain) Suffices(s *Set, now time.Time) bool {
	own, err := s.authorities[KubernetesCA].certificate()
	return c.Renews(s) || (err == nil && c[0].Equal(own) && now.Before(warningTime(own)))
}
