package pki

import (
	"bytes"
	"crypto/x509"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// TestPersonLogsIn: the API servers accept the certificate, read name and groups from it, and nobody else accepts it.
func TestPersonLogsIn(t *testing.T) {
	s := create(t, testCluster())
	before := s.Files()
	kp, ends, err := s.IssueUser(User{"alice", []string{"developers", "on call"}}, "ecdsa-p256", 12*time.Hour, testNow)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := kp.parse()
	if err != nil {
		t.Fatal(err)
	}
	groups := slices.Sorted(slices.Values(cert.Subject.Organization))
	if diff := cmp.Diff([]string{"developers", "on call"}, groups); diff != "" || cert.Subject.CommonName != "alice" {
		t.Errorf("%q is in the groups %q", cert.Subject.CommonName, groups)
	}
	if from, to := testNow.Add(-backdate), testNow.Add(12*time.Hour); !cert.NotBefore.Equal(from) || !cert.NotAfter.Equal(to) || !ends.Equal(to) {
		t.Errorf("valid from %s to %s, said to end at %s", cert.NotBefore, cert.NotAfter, ends)
	}
	for _, a := range Authorities() {
		for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth} {
			roots := x509.NewCertPool()
			roots.AppendCertsFromPEM(s.CA(a.Name).Cert)
			_, err := cert.Verify(x509.VerifyOptions{Roots: roots, CurrentTime: testNow, KeyUsages: []x509.ExtKeyUsage{usage}})
			if want := a.Name == KubernetesCA && usage == x509.ExtKeyUsageClientAuth; (err == nil) != want {
				t.Errorf("against %s, usage %v: %v", a.Name, usage, err)
			}
		}
	}
	if !maps.EqualFunc(before, s.Files(), bytes.Equal) {
		t.Error("the Set keeps something of it")
	}
}

func TestPersonEndsWithTheAuthority(t *testing.T) {
	s := create(t, testCluster())
	ca, err := s.CA(KubernetesCA).parse()
	if err != nil {
		t.Fatal(err)
	}
	_, ends, err := s.IssueUser(User{Name: "alice"}, "ecdsa-p256", 48*time.Hour, ca.NotAfter.Add(-time.Hour))
	if err != nil || !ends.Equal(ca.NotAfter) {
		t.Errorf("ends at %s, the authority at %s: %v", ends, ca.NotAfter, err)
	}
	if _, _, err := s.IssueUser(User{Name: "alice"}, "ecdsa-p256", time.Hour, ca.NotAfter.Add(time.Minute)); err == nil {
		t.Error("an authority that has expired signs")
	}
}

// TestPersonsAreNoPartOfTheCluster: neither by name nor by group.
func TestPersonsAreNoPartOfTheCluster(t *testing.T) {
	s := create(t, testCluster())
	for name, want := range map[string]string{
		"alice": "", "alice@example.com": "", "Zoë Øre": "", "systemd": "", "corp:developers": "", strings.Repeat("ä", 64): "",
		"system:masters": `begin with "system:"`, "system:node:w-1": "system:", "kubeadm:cluster-admins": "kubeadm:", "slipway:x": "slipway:",
		"kubernetes-admin": "belong to the cluster", "kubernetes-super-admin": "belong to the cluster", "kube-apiserver-kubelet-client": "belong to the cluster",
		"": "is empty", " alice": "space", "alice\n": "cannot be seen", "al\u200bice": "cannot be seen", "\xff": "cannot be seen",
		strings.Repeat("ä", 65): "65 characters",
	} {
		for _, p := range []User{{Name: name}, {Name: "alice", Groups: []string{"developers", name}}} {
			_, _, err := s.IssueUser(p, "ecdsa-p256", time.Hour, testNow)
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
