package pki

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/format"
	"github.com/slipway/slipway/internal/base/layout"
)

// KeyringPath is the file on a control plane that holds all keys of the cluster and the state of their rotation. It
// exists once a CA was extended or a key was rotated, and if a CA is an intermediate. It is replaced in one step, so it
// counts more than kubeadm's files, which a killed command may leave half replaced.
const KeyringPath = layout.PKI + "/keyring.json"

// KeyringPaths returns the files on a control plane that change together when the keys do, ahead of all others.
func KeyringPaths() []string { return []string{KeyringPath, BackupKeyPath, PostQuantumBackupKeyPath} }

// The versions of the keyring file. A keyring has the lowest that can hold it, so that its file stays as it is.
const (
	firstKeyringFormat  = 1
	seededKeyringFormat = 2 // adds history.BackupSeeds
	keyringFormat       = 3 // may have no ancestors
)

// Key names one of the five keys that cannot be issued again.
type Key string

// The keys of a cluster.
const (
	KeyKubernetesCA   Key = KubernetesCA + "-ca"
	KeyEtcdCA         Key = EtcdCA + "-ca"
	KeyFrontProxyCA   Key = FrontProxyCA + "-ca"
	KeyServiceAccount Key = "service-account"
	KeyEncryption     Key = "encryption"
)

// Keys returns all keys of a cluster.
func Keys() []Key {
	return []Key{KeyKubernetesCA, KeyEtcdCA, KeyFrontProxyCA, KeyServiceAccount, KeyEncryption}
}

// Key returns the name of the CA's key.
func (a Authority) Key() Key { return Key(a.Name + "-ca") }

// version is one value of a [Key].
type version struct {
	Number int    `json:"number"`           // 1 for the key that the cluster was made with
	Public []byte `json:"public,omitempty"` // PEM: a CA's certificate, or the service accounts' public key
	Secret []byte `json:"secret,omitempty"` // a private key in PEM, or the encryption key
}

// retiredVersion is a version that a finished rotation has dropped. Only encryption keys keep their Secret, because
// older archives cannot be read without it.
type retiredVersion struct {
	version
	Key Key       `json:"key"`
	At  time.Time `json:"at"`
}

// history is the part of the keyring that the keys in use do not tell.
type history struct {
	Ancestors []string         `json:"ancestors"` // the [Set.proof] before each change, oldest first
	Phase     Phase            `json:"phase,omitempty"`
	Since     time.Time        `json:"since,omitzero"`    // when Phase began
	Standby   map[Key]version  `json:"standby,omitempty"` // trusted, but not used to sign or encrypt
	Retired   []retiredVersion `json:"retired,omitempty"` // oldest first
	// Cross holds the certificates of the latest Kubernetes CAs, newest first, each signed by its predecessor. Servers
	// send them, so that a client which knows only a former CA keeps working. They give a former CA no rights.
	Cross [][]byte `json:"cross,omitempty"`
	// ReadsRetired is set by [Set.SetReadsRetired].
	ReadsRetired bool `json:"readsRetired,omitempty"`
	// BackupSeeds holds the [Set.backupSeed] before each rotation, oldest first. They open older backups.
	BackupSeeds [][]byte `json:"backupSeeds,omitempty"`
}

type keyringFile struct {
	Format int             `json:"format"`
	Active map[Key]version `json:"active"`
	history
}

// Serial returns how often the keys were changed by an extension or a phase of a rotation. Of two Sets of one cluster,
// the one with the higher serial is the newer. It is 0 for a nil Set.
func (s *Set) Serial() int {
	if s == nil {
		return 0
	}
	return len(s.history.Ancestors)
}

// proof returns a hash of the secret keys of s and of its history. Only a holder of those keys can compute it. So a
// thief of older keys cannot write a keyring that counts as newer than s.
func (s *Set) proof() string {
	h := sha256.New()
	fmt.Fprintln(h, "slipway keyring", s.history.Ancestors, s.history.Phase)
	for _, key := range Keys() {
		fmt.Fprintf(h, "%x %x\n", bytes.TrimSpace(s.active(key).Secret), bytes.TrimSpace(s.history.Standby[key].Secret))
	}
	return hex.EncodeToString(h.Sum(nil))
}

// active returns the version of key that signs or encrypts.
func (s *Set) active(key Key) version {
	v := version{Number: max(s.numbers[key], 1)}
	switch key {
	case KeyEncryption:
		v.Secret = s.EncryptionKey
	case KeyServiceAccount:
		v.Public, v.Secret = s.ServiceAccount.Cert, s.ServiceAccount.Key
	default:
		kp := s.authorities[strings.TrimSuffix(string(key), "-ca")]
		v.Public, v.Secret = kp.Cert, kp.Key
	}
	return v
}

func (s *Set) activate(key Key, v version) {
	s.numbers[key] = v.Number
	switch key {
	case KeyEncryption:
		s.EncryptionKey = v.Secret
	case KeyServiceAccount:
		s.ServiceAccount = KeyPair{Cert: v.Public, Key: v.Secret}
	default:
		s.authorities[strings.TrimSuffix(string(key), "-ca")] = KeyPair{Cert: v.Public, Key: v.Secret}
	}
}

// Keyring returns the content of [KeyringPath], or nil if kubeadm's files say it all.
func (s *Set) Keyring() Secret {
	file := keyringFile{Format: firstKeyringFormat, Active: map[Key]version{}, history: s.history}
	switch {
	case s.Serial() == 0 && len(s.Intermediates(Keys())) == 0:
		return nil
	case s.Serial() == 0:
		file.Format = keyringFormat
	case len(s.history.BackupSeeds) > 0:
		file.Format = seededKeyringFormat
	}
	for _, key := range Keys() {
		file.Active[key] = s.active(key)
	}
	text, _ := json.MarshalIndent(file, "", "  ") // never fails: all times are within the years 0 to 9999
	return append(text, '\n')
}

// FromKeyring returns the Set of the content of a [KeyringPath]. It has no leaves and no cluster ID. Errors never quote
// text.
func FromKeyring(text []byte) (*Set, error) {
	isOlder := format.Check(text, "format", firstKeyringFormat) == nil || format.Check(text, "format", seededKeyringFormat) == nil
	if err := format.Check(text, "format", keyringFormat); err != nil && !isOlder {
		return nil, fmt.Errorf("the keyring %w: use the slipway that wrote it", err)
	}
	var file keyringFile
	err := json.Unmarshal(text, &file)
	lacksAncestors := isOlder && len(file.Ancestors) == 0
	if err != nil || lacksAncestors {
		return nil, errors.New("the keyring is damaged")
	}
	s := newSet()
	s.history = file.history
	for _, key := range Keys() {
		s.activate(key, file.Active[key])
	}
	if err := errors.Join(s.check(), s.checkRotation()); err != nil {
		return nil, fmt.Errorf("the keyring is damaged: %w", err)
	}
	return s, nil
}

// ErrDiverged says that neither of two Sets was made from the other.
var ErrDiverged = errors.New("the keys have another history")

// Follow replaces the keys of s by those of other if these are newer, and reports whether it did. It keeps the cluster
// ID and the leaves; [Set.Ensure] replaces those that the new CAs have not signed. Of s.Access it keeps what the
// newest Kubernetes CA inherits. The error is [ErrDiverged].
//
// Two operators may each have extended the same CAs. The certificates that last longer then count as newer. Otherwise
// each apply would replace those of the other operator.
func (s *Set) Follow(other *Set) (bool, error) {
	older, newer := s, other
	if other.Serial() < s.Serial() || other.Serial() == s.Serial() && !other.outlasts(s) {
		older, newer = other, s
	}
	if append(slices.Clip(newer.history.Ancestors), newer.proof())[older.Serial()] != older.proof() {
		return false, ErrDiverged
	}
	if newer == s {
		return false, nil
	}
	s.changeKeys(func() {
		s.history = other.history
		for _, key := range Keys() {
			s.activate(key, other.active(key))
		}
	})
	return true, nil
}

// outlasts reports whether s has the later end, for the first CA whose end differs in other.
func (s *Set) outlasts(other *Set) bool {
	for _, a := range Authorities() {
		own, err := s.authorities[a.Name].certificate()
		theirs, otherErr := other.authorities[a.Name].certificate()
		if err == nil && otherErr == nil && !own.NotAfter.Equal(theirs.NotAfter) {
			return own.NotAfter.After(theirs.NotAfter)
		}
	}
	return false
}

// newestKeyring returns the Set of the newest keyring among the files of nodes, or nil if no node has one.
func newestKeyring(nodes map[string]map[string][]byte) (*Set, error) {
	var newest *Set
	var damaged error
	for _, node := range slices.Sorted(maps.Keys(nodes)) {
		text := nodes[node][KeyringPath]
		if len(text) == 0 {
			continue
		}
		s, err := FromKeyring(text)
		switch {
		case err != nil:
			damaged = fmt.Errorf("%s on %s: %w", KeyringPath, node, err)
		case newest == nil:
			newest = s
		default:
			if _, err := newest.Follow(s); err != nil {
				return nil, fmt.Errorf("%s on %s: %w", KeyringPath, node, err)
			}
		}
	}
	if newest == nil {
		return nil, damaged
	}
	newest.id = ""
	return newest, nil
}

// Clone returns a copy of s that can be changed without changing s.
func (s *Set) Clone() *Set {
	c := *s
	c.authorities, c.numbers, c.leaves = maps.Clone(s.authorities), maps.Clone(s.numbers), maps.Clone(s.leaves)
	for node, leaves := range c.leaves {
		c.leaves[node] = maps.Clone(leaves)
	}
	c.history.Standby, c.history.Retired = maps.Clone(s.history.Standby), slices.Clone(s.history.Retired)
	return &c
}
