package pki

import (
	"time"

	"github.com/slipway/slipway/pki/access"
)

// AccessKeys returns the keys that authenticate the copies of the access list.
func (s *Set) AccessKeys() access.Keys {
	own := s.authorities[KubernetesCA].Key
	switch other, rotates := s.history.Standby[KeyKubernetesCA]; {
	case !rotates:
		return access.Keys{Newest: own}
	case s.history.Phase == Trusting:
		return access.Keys{Newest: other.Secret, Outgoing: own}
	default:
		return access.Keys{Newest: own, Outgoing: other.Secret}
	}
}

// AccessKeysOf returns the [Set.AccessKeys] of a control plane. keyring is the content of its [KeyringPath], or nil if it
// has none. caKey is the key of its Kubernetes CA.
func AccessKeysOf(keyring, caKey []byte) (access.Keys, error) {
	if keyring == nil {
		return access.Keys{Newest: caKey}, nil
	}
	s, err := FromKeyring(keyring)
	if err != nil {
		return access.Keys{}, err
	}
	return s.AccessKeys(), nil
}

// AccessFile returns s.Access as the content of [access.ListPath].
func (s *Set) AccessFile() []byte { return s.Access.Encode(s.AccessKeys()) }

// MergeAccess merges a copy of the access list into s.Access, and reports whether that has added anything. It ignores a
// copy that is damaged, or that belongs to a CA which s does not accept.
func (s *Set) MergeAccess(text []byte, now time.Time) bool {
	list, err := access.Decode(text, s.AccessKeys())
	if err != nil || s.Access.Covers(list, now) {
		return false
	}
	s.Access = s.Access.Merge(list, now)
	return true
}

// changeKeys calls change, which may give s a newer Kubernetes CA. It then keeps of s.Access only what that CA inherits.
func (s *Set) changeKeys(change func()) {
	former := s.AccessFile()
	change()
	s.Access = access.List{}
	s.MergeAccess(former, time.Time{})
}
