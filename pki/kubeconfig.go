package pki

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/slipway/slipway/internal/config"
)

// Kubeconfig returns a kubeconfig file for user that embeds the CA certificate, the client certificate and the key.
// server is a URL, and ca is PEM. The output is deterministic. It returns an error if ca or a part of kp is empty.
func Kubeconfig(clusterName, server string, ca []byte, user string, kp KeyPair) ([]byte, error) {
	if len(ca) == 0 || len(kp.Cert) == 0 || len(kp.Key) == 0 {
		return nil, fmt.Errorf("kubeconfig of %s: authority, certificate and key must all be there", user)
	}
	return kubeconfig(clusterName, server, ca, user, api.AuthInfo{ClientCertificateData: kp.Cert, ClientKeyData: kp.Key})
}

// RenewingKubeconfig returns a kubeconfig for user that refers to the files certPath and keyPath, and holds no secret.
// Programs read such files again when they are renewed.
func RenewingKubeconfig(clusterName, server string, ca []byte, user, certPath, keyPath string) ([]byte, error) {
	return kubeconfig(clusterName, server, ca, user, api.AuthInfo{ClientCertificate: certPath, ClientKey: keyPath})
}

// AdminKubeconfig returns a kubeconfig for the administrator that holds no secret. It refers to the certificate and key
// of [Admin] among the files of [Set.Files], which must be stored in dir.
func AdminKubeconfig(clusterName, server string, ca []byte, dir string) ([]byte, error) {
	at := filepath.Join(dir, filepath.FromSlash(leafFile("", Admin)))
	return kubeconfig(clusterName, server, ca, "admin", api.AuthInfo{ClientCertificate: at + ".crt", ClientKey: at + ".key"})
}

func kubeconfig(clusterName, server string, ca []byte, user string, login api.AuthInfo) ([]byte, error) {
	context := user + "@" + clusterName
	out, err := clientcmd.Write(api.Config{
		Clusters:       map[string]*api.Cluster{clusterName: {Server: server, CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*api.AuthInfo{user: &login},
		Contexts:       map[string]*api.Context{context: {Cluster: clusterName, AuthInfo: user}},
		CurrentContext: context,
	})
	if err != nil {
		return nil, fmt.Errorf("kubeconfig of %s: %w", user, err)
	}
	return out, nil
}

// embeddedPair returns the client certificate and key of the kubeconfig's current context.
func embeddedPair(kubeconfig []byte) (KeyPair, error) {
	config, err := clientcmd.Load(kubeconfig)
	if err != nil {
		return KeyPair{}, err
	}
	context := config.Contexts[config.CurrentContext]
	if context == nil {
		return KeyPair{}, fmt.Errorf("context %q is not in the file", config.CurrentContext)
	}
	user := config.AuthInfos[context.AuthInfo]
	if user == nil || len(user.ClientCertificateData) == 0 || len(user.ClientKeyData) == 0 {
		return KeyPair{}, errors.New("no embedded client certificate and key")
	}
	return KeyPair{Cert: user.ClientCertificateData, Key: user.ClientKeyData}, nil
}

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
