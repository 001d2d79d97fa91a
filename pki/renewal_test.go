package pki

import (
	"bytes"
	"crypto/x509"
	"slices"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config"
)

func renewAt(t *testing.T, s *Set, file []byte, lifetime time.Duration, now time.Time) []byte {
	t.Helper()
	r, err := Renewer{CA: s.CA(KubernetesCA), Lifetime: lifetime, Now: now, Force: true}.Renew(file)
	if err != nil {
		t.Fatal(err)
	}
	return r.Content
}

// TestRenewalLeavesTimeToReload checks, for each lifetime, that the timer and then an apply have a minute each, and
// that client-go can still read the new file before the old certificate ends.
func TestRenewalLeavesTimeToReload(t *testing.T) {
	for _, lifetime := range []time.Duration{10 * time.Minute, 20 * time.Minute, time.Hour, 24 * time.Hour, year} {
		cert := &x509.Certificate{NotBefore: testNow.Add(-backdate), NotAfter: testNow.Add(lifetime)}
		due, overdue := dueAt(cert), renewed(cert)
		if !due.After(testNow) || overdue.Sub(due) < time.Minute || cert.NotAfter.Sub(overdue) < 6*time.Minute ||
			cert.NotAfter.Sub(due) < lifetime/3 {
			t.Errorf("%s: due after %s, overdue after %s", lifetime, due.Sub(testNow), overdue.Sub(testNow))
		}
	}
}

func TestIsRenewalOf(t *testing.T) {
	c := testCluster()
	s, other := create(t, c), create(t, c)
	ca, later := s.CA(KubernetesCA).Cert, testNow.Add(250*24*time.Hour)
	cert := s.NodeLeaves("cp-1")[APIServer].Cert
	fresh := renewAt(t, s, cert, year, later)
	kubeconfig, err := Kubeconfig("prod", "https://a", ca, "admin", s.SharedLeaf(Admin))
	if err != nil {
		t.Fatal(err)
	}
	freshConfig := renewAt(t, s, kubeconfig, year, later)
	for name, test := range map[string]struct {
		found, wanted, ca []byte
		now               time.Time
		want              bool
	}{
		"renewed":                   {fresh, cert, ca, later, true},
		"renewed, with its chain":   {renewAt(t, s, slices.Concat(cert, ca), year, later), slices.Concat(cert, ca), ca, later, true},
		"older, and not overdue":    {cert, fresh, ca, later, true},
		"older, and overdue":        {cert, fresh, ca, testNow.Add(year - time.Hour), false},
		"by a clock that was ahead": {fresh, cert, ca, testNow, false},
		"without its chain":         {fresh, slices.Concat(cert, ca), ca, later, false},
		"another key":               {s.NodeLeaves("cp-1")[Scheduler].Cert, s.NodeLeaves("cp-2")[Scheduler].Cert, ca, testNow, false},
		"another CA":                {fresh, cert, other.CA(KubernetesCA).Cert, later, false},
		"damaged":                   {fresh[:100], cert, ca, later, false},
		"a kubeconfig":              {freshConfig, kubeconfig, ca, later, true},
		"a kubeconfig with an edit": {bytes.Replace(freshConfig, []byte("https://a"), []byte("https://b"), 1), kubeconfig, ca, later, false},
	} {
		if got := IsRenewalOf(test.found, test.wanted, test.ca, test.now); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

func TestIsRotationOf(t *testing.T) {
	c := testCluster()
	s, other := create(t, c), create(t, c)
	worker, moved := c.Nodes[3], c.Nodes[3]
	moved.Address = moved.Address.Next()
	issue := func(s *Set, n config.Node) map[string][]byte {
		seeds, err := s.IssueSeeds(c, n, testNow)
		if err != nil {
			t.Fatal(err)
		}
		return seeds
	}
	seed, own := issue(s, worker)[KubeletServing], issue(s, worker)
	for name, test := range map[string]struct {
		found []byte
		age   time.Duration
		want  bool
	}{
		"another key":            {own[KubeletServing], 0, true},
		"the kubelet has time":   {own[KubeletServing], year / 10 * 9, true},
		"overdue":                {own[KubeletServing], year - 24*time.Hour, false},
		"expired":                {own[KubeletServing], year + time.Hour, false},
		"the client certificate": {own[Kubelet], 0, false},
		"another address":        {issue(s, moved)[KubeletServing], 0, false},
		"another CA":             {issue(other, worker)[KubeletServing], 0, false},
		"no key":                 {s.NodeLeaves("w-1")[KubeletServing].Cert, 0, false},
	} {
		if got := IsRotationOf(test.found, seed, s.CA(KubernetesCA).Cert, testNow.Add(test.age)); got != test.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// TestApplyChoosesTheKey checks that an overdue certificate keeps the machine's key, and that an expired one gets a new
// key, whatever the state directory holds.
func TestApplyChoosesTheKey(t *testing.T) {
	c := testCluster()
	s := create(t, c)
	path := leafNamed(t, APIServer).Path
	for name, test := range map[string]struct {
		lifetime             time.Duration // of the machine's certificate, which is a day old
		staleState, keepsKey bool
	}{
		"overdue":                   {25 * time.Hour, false, true},
		"overdue, with another key": {25 * time.Hour, true, true},
		"expired":                   {time.Hour, false, false},
	} {
		state, files := copyOf(t, s), onNodes(t, s, c)["cp-1"]
		files[path+".crt"] = renewAt(t, s, files[path+".crt"], test.lifetime, testNow)
		if test.staleState {
			delete(state.leaves["cp-1"], APIServer)
			ensure(t, state, c, testNow)
		}
		now := testNow.Add(24 * time.Hour)
		state.AdoptLeaves(c, c.Nodes[0], files, now)
		ensure(t, state, c, now)
		got := state.NodeLeaves("cp-1")[APIServer]
		if bytes.Equal(got.Key, files[path+".key"]) != test.keepsKey || bytes.Equal(got.Cert, files[path+".crt"]) {
			t.Errorf("%s: want a new certificate, and the same key: %t", name, test.keepsKey)
		}
	}
}
