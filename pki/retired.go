package pki

// CAStatus says what a Kubernetes CA is to a cluster. A higher value deserves more trust.
type CAStatus int

// The statuses of a CA.
const (
	CAUnknown  CAStatus = iota // the cluster has never had it
	CARetired                  // a finished rotation has dropped it; its key may be stolen
	CAOutgoing                 // it signs no more, but the phase [Issuing] still accepts it
	CACurrent                  // it signs, or is about to
)

// CAStatuses returns the status of each Kubernetes CA that the cluster has or has had, by its [Set.CAHash]. A lookup of
// any other hash gives [CAUnknown]. The map is nil for a nil Set.
func (s *Set) CAStatuses() map[string]CAStatus {
	if s == nil {
		return nil
	}
	statuses := map[string]CAStatus{}
	for _, hash := range s.CAHashes() {
		statuses[hash] = CACurrent
	}
	if old := s.OldPublicKey(KeyKubernetesCA); old != nil {
		statuses[caHash(old)] = CAOutgoing
	}
	for _, r := range s.history.Retired {
		if r.Key == KeyKubernetesCA {
			statuses[caHash(r.Public)] = CARetired
		}
	}
	return statuses
}

// RetiredEncryptionKeys returns the encryption keys that rotations have dropped, oldest first. They can read older
// archives.
func (s *Set) RetiredEncryptionKeys() (keys []EncryptionKey) {
	for _, r := range s.history.Retired {
		if r.Key == KeyEncryption {
			keys = append(keys, r.encryptionKey())
		}
	}
	return keys
}

// ReadsRetired reports whether [Set.EncryptionKeys] includes the retired keys.
func (s *Set) ReadsRetired() bool { return s.history.ReadsRetired }

// SetReadsRetired sets whether API servers can read what retired encryption keys have encrypted. A restore needs that
// until it has rewritten all Secrets. The keys never encrypt, and [Set.CheckMAC] does not accept them. A change raises
// [Set.Serial], and leaves an unfinished rotation in its phase. It reports whether the Set has changed.
func (s *Set) SetReadsRetired(reads bool) bool {
	if reads == s.history.ReadsRetired || len(s.RetiredEncryptionKeys()) == 0 {
		return false
	}
	s.enter(s.history.Phase, s.history.Since)
	s.history.ReadsRetired = reads
	return true
}

// Supersedes reports whether a rotation has replaced keys of the older Set, so that a machine with those keys, or its
// data, no longer works with s. older is nil for a machine without a keyring.
func (s *Set) Supersedes(older *Set) bool {
	if older == nil {
		older = newSet()
	}
	return s.Serial() > older.Serial() && (len(s.history.Retired) > len(older.history.Retired) ||
		s.history.Phase == Issuing && older.history.Phase == NotRotating)
}
