package pki

import (
	"bytes"
	"slices"
	"strconv"
	"time"
)

// TrustBundle returns the certificates that verifiers must accept for the named CA, in PEM. The one that signs is the
// first. There is a second one only during a rotation.
func (s *Set) TrustBundle(name string) []byte { return s.publicKeys(Authority{Name: name}.Key()) }

// ServiceAccountBundle returns the public keys that verify the tokens of service accounts, in PEM. The one that signs is
// the first.
func (s *Set) ServiceAccountBundle() []byte { return s.publicKeys(KeyServiceAccount) }

func (s *Set) publicKeys(key Key) []byte {
	own, other := s.active(key).Public, s.history.Standby[key].Public
	if other == nil {
		return own
	}
	return slices.Concat(bytes.TrimSpace(own), []byte("\n"), other)
}

// SettledCA returns the certificate of the Kubernetes CA that was in use when no rotation was last running. A program that
// reads its CA file only once keeps working as long as this stays the same, because servers send a cross-signed chain.
func (s *Set) SettledCA() []byte {
	if old, rotates := s.history.Standby[KeyKubernetesCA]; rotates && s.history.Phase == Issuing {
		return old.Public
	}
	return s.authorities[KubernetesCA].Cert
}

// OldPublicKey returns the public part of the version of key that the phase [Issuing] still accepts, in PEM. It is nil
// in other phases, if key does not rotate, and for [KeyEncryption].
func (s *Set) OldPublicKey(key Key) []byte {
	if s.history.Phase != Issuing {
		return nil
	}
	return s.history.Standby[key].Public
}

// RetiredKey describes a key that a finished rotation has dropped.
type RetiredKey struct {
	Key    Key
	At     time.Time
	Public []byte // PEM; nil for an encryption key
}

// Retired returns the keys that rotations have dropped, oldest first.
func (s *Set) Retired() (list []RetiredKey) {
	for _, r := range s.history.Retired {
		list = append(list, RetiredKey{r.Key, r.At, r.Public})
	}
	return list
}

// CAHashes returns the hashes of all Kubernetes CAs that the cluster has or has had, in the form of [Set.CAHash]. They
// show that something belongs to this cluster, but not that it can be trusted: a retired key may be stolen.
func (s *Set) CAHashes() []string {
	hashes := []string{s.CAHash()}
	if other, rotates := s.history.Standby[KeyKubernetesCA]; rotates {
		hashes = append(hashes, caHash(other.Public))
	}
	for _, r := range s.history.Retired {
		if r.Key == KeyKubernetesCA {
			hashes = append(hashes, caHash(r.Public))
		}
	}
	return hashes
}

// EncryptionKey is a key that encrypts Secrets in etcd.
type EncryptionKey struct {
	Name   string // etcd's values begin with it
	Secret Secret
}

// EncryptionKeys returns the keys that API servers must be able to read with. They write with the first.
func (s *Set) EncryptionKeys() []EncryptionKey {
	if s.history.ReadsRetired {
		return append(s.unretiredEncryptionKeys(), s.RetiredEncryptionKeys()...)
	}
	return s.unretiredEncryptionKeys()
}

func (s *Set) unretiredEncryptionKeys() []EncryptionKey {
	keys := []EncryptionKey{s.active(KeyEncryption).encryptionKey()}
	if other, rotates := s.history.Standby[KeyEncryption]; rotates {
		keys = append(keys, other.encryptionKey())
	}
	return keys
}

func (v version) encryptionKey() EncryptionKey {
	return EncryptionKey{"key" + strconv.Itoa(v.Number), v.Secret}
}

// chain returns the certificates that a server of the named CA sends after its own, in PEM.
func (s *Set) chain(name string) []byte {
	if name != KubernetesCA {
		return nil
	}
	return slices.Concat(s.history.Cross...)
}
