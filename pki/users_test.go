package pki

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/pki/access"
)

// TestPersonLogsIn: the API servers accept the certificate, read name and groups from it, and nobody else accepts it.
func TestPersonLogsIn(t *testing.T) {
	s := create(t, testCluster())
	kp, grant, err := IssueUser(User{"alice", []string{"developers", "on call"}}, "ecdsa-p256", 12*time.Hour, testNow)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := kp.parse()
	if err != nil {
		t.Fatal(err)
	}
	groups := slices.Sorted(slices.Values(cert.Subject.Organization))
	if diff := cmp.Diff([]string{"developers", "on call", grant.Group()}, groups); diff != "" || cert.Subject.CommonName != "alice" {
		t.Errorf("%q is in the groups %q", cert.Subject.CommonName, groups)
	}
	if from, to := testNow.Add(-backdate), testNow.Add(12*time.Hour); !cert.NotBefore.Equal(from) || !cert.NotAfter.Equal(to) || !grant.Expires.Equal(to) {
		t.Errorf("valid from %s to %s, said to end at %s", cert.NotBefore, cert.NotAfter, grant.Expires)
	}
	granted, err := s.Access.WithGrant(grant, testNow)
	if err != nil {
		t.Fatal(err)
	}
	for name, list := range map[string]access.List{"before": s.Access, "granted": granted, "revoked": granted.Revoke("alice", testNow)} {
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(list.ClientCAs(s.TrustBundle(KubernetesCA)))
			_, err := cert.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: testNow, KeyUsages: []x509.ExtKeyUsage{usage}})
			if want := name == "granted" && usage == x509.ExtKeyUsageClientAuth; (err == nil) != want {
				t.Errorf("%s, usage %v: %v", name, usage, err)
			}
		}
	}
}

// TestPersonsAreNoPartOfTheCluster: neither by name nor by group.
func TestPersonsAreNoPartOfTheCluster(t *testing.T) {
	for name, want := range map[string]string{
		"alice": "", "alice@example.com": "", "Zoë Øre": "", "systemd": "", "corp:developers": "", strings.Repeat("ä", 64): "",
		"system:masters": `begin with "system:"`, "system:node:w-1": "system:", "kubeadm:cluster-admins": "kubeadm:", "slipway:x": "slipway:",
		"kubernetes-admin": "belong to the cluster", "kubernetes-super-admin": "belong to the cluster", "kube-apiserver-kubelet-client": "belong to the cluster",
		"": "is empty", " alice": "space", "alice\n": "cannot be seen", "al\u200bice": "cannot be seen", "\xff": "cannot be seen",
		strings.Repeat("ä", 65): "65 characters",
	} {
		for _, p := range []User{{Name: name}, {Name: "alice", Groups: []string{"developers", name}}} {
			_, _, err := IssueUser(p, "ecdsa-p256", time.Hour, testNow)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%+q: %v, want %q", p, err, want)
			}
		}
	}
	for _, l := range Leaves() { // every subject that the cluster's own API authority signs
		if l.CA == KubernetesCA && (User{Name: l.commonName("w-1")}).Validate() == nil {
			t.Errorf("%s is let pass", l.commonName("w-1"))
		}
		if l.O != "" && (User{Name: "alice", Groups: []string{l.O}}).Validate() == nil {
			t.Errorf("the group %s is let pass", l.O)
		}
	}
}
