package flagfile

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	certutil "k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/base/layout"
)

const head = "apiVersion: apiserver.config.k8s.io/v1\nkind: "

// readFrom writes files by name, and reads the one called main.
func readFrom(t *testing.T, program, flag string, files map[string]string) (File, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(program, flag, filepath.Join(dir, "main"))
}

func TestReferencesAreFollowed(t *testing.T) {
	f, err := readFrom(t, layout.APIServer, Admission, map[string]string{
		"main":   head + "AdmissionConfiguration\nplugins: [{name: ImagePolicyWebhook, path: /etc/admission/policy}]",
		"policy": "imagePolicy: {kubeConfigFile: hook, allowTTL: 1000000}",
		"hook": "clusters: [{name: a, cluster: {server: 'https://a', certificate-authority: /etc/kubernetes/pki/ca.crt}}]\n" +
			"users: [{name: a, user: {client-key: /etc/kubernetes/pki/ca.key}}]",
		"ca.key": "the operator's key",
	})
	if err != nil || len(f.Parts) != 2 {
		t.Fatalf("%d parts, %v", len(f.Parts), err)
	}
	for _, c := range [][2]string{
		{string(f.Content), "kubeConfigFile: " + PartPath(layout.APIServer, Admission, 1)}, {string(f.Content), "allowTTL: 1000000"},
		{string(f.Parts[1]), "client-key: " + PartPath(layout.APIServer, Admission, 0)}, {string(f.Parts[1]), "/etc/kubernetes/pki/ca.crt"},
		{string(f.Parts[0]), "the operator's key"},
	} {
		if !strings.Contains(c[0], c[1]) {
			t.Errorf("no %q in:\n%s", c[1], c[0])
		}
	}
}

func TestRefusals(t *testing.T) {
	const encryption = head + "EncryptionConfiguration\nresources: [{resources: [secrets], providers: ["
	for _, c := range []struct{ flag, text, want string }{
		{Admission, head + "TracingConfiguration", "kind: AdmissionConfiguration"},
		{Admission, head + "AdmissionConfiguration\nplugins: [{name: A, path: gone}]", "no such file"},
		{Admission, head + "AdmissionConfiguration\nplugins: [{name: A, path: main}]", "more than 32 files"},
		{Admission, head + "AdmissionConfiguration\nplugins: [{name: EventRateLimit, configuration: {limit: []}}]", `unknown field "limit"`},
		{Authorization, head + "AuthorizationConfiguration\nauthorizers: [{type: RBAC, name: a}]", "Node and RBAC"},
		{Authorization, head + "AuthorizationConfiguration\nauthorizers: [{type: AlwaysAllow, name: a}]", "the type Node, RBAC or Webhook"},
		{Authentication, head + "AuthenticationConfiguration\nanonymous: {enabled: true}", "remove anonymous"},
		{AuditWebhook, "clusters: [{name: a, cluster: {server: a}}]\nusers: [{name: a, user: {exec: {command: hunter2}}}]", "exec"},
		{Encryption, encryption + "{aescbc: {keys: [{name: a, secret: hunter2}]}}]}]", "head -c 32"},
		{Encryption, encryption + "{aescbc: {keys: hunter2}}]}]", "keys of type"},
		{Encryption, "a: *hunter2", "not valid YAML"},
		{Encryption, encryption + "{kms: {apiVersion: v2, name: a, endpoint: 'unix:///run/containerd/hunter2'}}]}]", "a directory of its own"},
		{Encryption, encryption + "{kms: {apiVersion: v2, name: a, endpoint: 'unix:///run/a/../hunter2'}}]}]", "a directory of its own"},
		{Tokens, "hunter2,admin\n", "TOKEN,USER,UID"},
		{SNI, "hunter2", "one PEM file"},
		{Scheduler, "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\nleaderElection: {leaderElect: false}", "leaderElect must be true"},
	} {
		program := layout.APIServer
		if c.flag == Scheduler {
			program = layout.Scheduler
		}
		_, err := readFrom(t, program, c.flag, map[string]string{"main": c.text})
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %q and no value", c.text, err, c.want)
		}
	}
}

func TestSNINames(t *testing.T) {
	cert, key, err := certutil.GenerateSelfSignedCertKey("192.0.2.1", nil, []string{"*.example.com"})
	if err != nil {
		t.Fatal(err)
	}
	withAddress := append(cert, key...)
	if err := checkSNI(withAddress); err != nil || !ServesName(withAddress, "api.example.com") || ServesName(withAddress, "example.com") {
		t.Errorf("a certificate with a wildcard and an address: %v", err)
	}

	_, private, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "kubernetes"}, DNSNames: []string{"api.example.com"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		t.Fatal(err)
	}
	key, _ = x509.MarshalPKCS8PrivateKey(private)
	withCommonName := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	if err := checkSNI(withCommonName); err == nil || !strings.Contains(err.Error(), "is for kubernetes") {
		t.Errorf("a certificate with the common name kubernetes: %v", err)
	}
}
