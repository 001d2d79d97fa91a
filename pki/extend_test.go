package pki

import (
	"bytes"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config"
)

func extensionOf(t *testing.T, s *Set) Extension {
	t.Helper()
	e, err := s.Extension()
	must(t, err)
	return e
}

func TestAdoptExtension(t *testing.T) {
	now := time.Now()
	create := func() *Set {
		s, err := Create(&config.Cluster{PKI: config.PKI{Algorithm: "ecdsa-p256", CALifetime: time.Hour, Lifetime: time.Hour}}, now)
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	extend := func(s *Set, lifetime time.Duration) *Set {
		s = s.Clone()
		if changed, err := s.Extend(lifetime, nil, now); !changed || err != nil {
			t.Fatal(changed, err)
		}
		return s
	}
	old := create()
	once := extend(old, 2*time.Hour)
	twice := extend(once, 3*time.Hour)

	for _, behind := range []*Set{old.Clone(), once.Clone(), extend(old, 2*time.Hour)} {
		if changed, err := behind.AdoptExtension(extensionOf(t, twice)); !changed || err != nil {
			t.Fatal(changed, err)
		}
		if !bytes.Equal(behind.Keyring(), twice.Keyring()) || behind.ClusterID() != old.ClusterID() {
			t.Error("the control plane has another keyring or cluster ID than the one that signed")
		}
	}

	worker, err := FromCACertificate(old.CA(KubernetesCA).Cert)
	if err != nil {
		t.Fatal(err)
	}
	id := worker.ClusterID()
	for _, e := range []Extension{extensionOf(t, twice), extensionOf(t, once)} { // the second must not shorten it
		_, err := worker.AdoptExtension(e)
		if err != nil || !bytes.Equal(worker.TrustBundle(KubernetesCA), twice.CA(KubernetesCA).Cert) || worker.ClusterID() != id {
			t.Errorf("after serial %d, the worker has another CA or ID: %v", e.Serial, err)
		}
	}

	forged, huge, missing := extensionOf(t, once), extensionOf(t, once), extensionOf(t, once)
	forged.Signatures[EtcdCA], huge.Serial = extensionOf(t, twice).Signatures[EtcdCA], 1<<30
	delete(missing.CAs, FrontProxyCA)
	for name, e := range map[string]Extension{
		"another key": extensionOf(t, extend(create(), 2*time.Hour)), "a wrong signature": forged, "a huge serial": huge,
		"a missing CA": missing,
	} {
		s := old.Clone()
		if _, err := s.AdoptExtension(e); err == nil || s.Serial() != 0 || !bytes.Equal(s.CA(KubernetesCA).Cert, old.CA(KubernetesCA).Cert) {
			t.Errorf("%s: error %v, serial %d", name, err, s.Serial())
		}
	}
}
