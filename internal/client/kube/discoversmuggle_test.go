package kube

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	bootstrapapi "k8s.io/cluster-bootstrap/token/api"
	"k8s.io/cluster-bootstrap/token/jws"
)

// TestDiscoverTrustsThePinnedAuthorityAlone: who knows the token, as every worker's operator does, can sign a cluster-info that holds an
// authority of his own behind the right one.
func TestDiscoverTrustsThePinnedAuthorityAlone(t *testing.T) {
	o := serveInfo(t, someToken)
	text, err := clientcmd.Write(clientcmdapi.Config{Clusters: map[string]*clientcmdapi.Cluster{
		"": {Server: "https://10.0.0.100:6443", CertificateAuthorityData: append(o.ca(), anotherAuthority(t)...)},
	}})
	if err != nil {
		t.Fatal(err)
	}
	id, secret, _ := strings.Cut(someToken, ".")
	signature, err := jws.ComputeDetachedSignature(string(text), id, secret)
	if err != nil {
		t.Fatal(err)
	}
	o.Info.Data[bootstrapapi.KubeConfigKey], o.Info.Data[bootstrapapi.JWSSignatureKeyPrefix+id] = string(text), signature
	d, err := o.discover(t, someToken, PublicKeyHash(o.Certificate()))
	if err == nil && string(d.CA) != string(o.ca()) {
		t.Errorf("an authority without a hash is trusted:\n%s", d.CA)
	}
}

func anotherAuthority(t *testing.T) []byte {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	of := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "kubernetes"}, NotAfter: time.Now().Add(time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, of, of, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}
