package pki

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/config"
)

// named returns l with the common name that it has in this cluster. That of [Admin] changes when it is revoked.
func (s *Set) named(l Leaf) Leaf {
	if l.Name == Admin {
		l.CN = s.Access.AdminName()
	}
	return l
}

func adminLeaf() Leaf {
	leaves := Leaves()
	return leaves[slices.IndexFunc(leaves, func(l Leaf) bool { return l.Name == Admin })]
}

// EnsureAdmin does what [Set.Ensure] does, for [Admin] alone. It reports whether it has issued a certificate.
func (s *Set) EnsureAdmin(cluster *config.Cluster, now time.Time) (bool, error) {
	signers, err := s.signers(now)
	if err != nil {
		return false, err
	}
	p, kp := place{Leaf: s.named(adminLeaf())}, s.SharedLeaf(Admin)
	if p.reissueReason(kp, cluster, signers[p.CA].cert, now) == "" {
		return false, nil
	}
	if kp, err = p.issue(cluster, signers[p.CA], now); err != nil {
		return false, err
	}
	s.put("", Admin, kp)
	return true, nil
}

// ReissueAdminKubeconfig returns the administrator's kubeconfig with a new key, and with a certificate for the user
// name that ca has signed. Algorithm and lifetime stay. It returns nil if the certificate has that name already.
func ReissueAdminKubeconfig(kubeconfig []byte, name string, ca KeyPair, now time.Time) ([]byte, error) {
	old, err := embeddedPair(kubeconfig)
	if err != nil {
		return nil, err
	}
	cert, err := old.certificate()
	if err != nil || cert.Subject.CommonName == name {
		return nil, err
	}
	caCert, caKey, err := ca.signer()
	if err != nil {
		return nil, fmt.Errorf("read the cluster's CA: %w", err)
	}
	o := order{cn: name, groups: adminLeaf().groups(), usages: leafUsages(Client), algorithm: algorithm(cert)}
	kp, err := authoritySigner{cert: caCert, key: caKey}.issue(o, cert.NotAfter.Sub(cert.NotBefore)-backdate, now)
	if err != nil {
		return nil, err
	}
	return replacePair(kubeconfig, old, kp), nil
}

// IsReissueOf reports whether the kubeconfig found differs from wanted only by [ReissueAdminKubeconfig], and is valid
// for the user name. ca is the certificate of the signing CA, in PEM.
func IsReissueOf(found, wanted []byte, name string, ca []byte, now time.Time) bool {
	is, err := embeddedPair(found)
	want, wantErr := embeddedPair(wanted)
	if err != nil || wantErr != nil || !bytes.Equal(found, replacePair(wanted, want, is)) {
		return false
	}
	cert, err := is.parse()
	issuer, caErr := KeyPair{Cert: ca}.certificate()
	p := place{Leaf: adminLeaf()}
	p.CN = name
	return err == nil && caErr == nil && cert.CheckSignatureFrom(issuer) == nil && p.subjectFault(cert) == "" &&
		timeFault(cert, issuer, now) == ""
}

// replacePair returns kubeconfig with next embedded in the place of old. All other bytes stay.
func replacePair(kubeconfig []byte, old, next KeyPair) []byte {
	encode := func(b []byte) []byte { return base64.StdEncoding.AppendEncode(nil, b) }
	kubeconfig = bytes.Replace(kubeconfig, encode(old.Cert), encode(next.Cert), 1)
	return bytes.Replace(kubeconfig, encode(old.Key), encode(next.Key), 1)
}
