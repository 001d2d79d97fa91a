package pki

import (
	"bytes"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/base/layout"
)

// The files on a control plane with which `age -d -i` opens the cluster's backups. Versions of age before 1.3 refuse a
// file that has a post-quantum key, so those have their own.
const (
	BackupKeyPath            = layout.PKI + "/backup.key"
	PostQuantumBackupKeyPath = layout.PKI + "/backup-pq.key"
)

// The prefixes of age's two kinds of identities.
const (
	classicIdentity     = "AGE-SECRET-KEY-"
	postQuantumIdentity = "AGE-SECRET-KEY-PQ-"
)

// backupSeed returns the secret that the cluster's backup key is derived from, or nil if s lacks a secret key. It is a
// hash of the newest version of each key. So every holder of the keys has it, and it changes as soon as a rotation
// begins: from then on, backups hold new keys that a thief of the old ones must not read.
func (s *Set) backupSeed() []byte {
	h := sha256.New()
	fmt.Fprintln(h, "slipway backup key") // not a message
	for _, key := range Keys() {
		secret := s.active(key).Secret
		if next, rotates := s.history.Standby[key]; rotates && s.history.Phase == Trusting {
			secret = next.Secret
		}
		if key != KeyEncryption {
			secret = bytes.Join(bytes.Fields(secret), nil) // an editor may change the line ends of PEM
		}
		if len(secret) == 0 {
			return nil
		}
		fmt.Fprintf(h, "%x\n", secret)
	}
	return h.Sum(nil)
}

// backupKeys returns the identities of one kind as text, newest first. It is nil for a Set without secret keys.
func (s *Set) backupKeys(kind string) (keys []string) {
	if s == nil {
		return nil
	}
	seed := s.backupSeed()
	if seed == nil {
		return nil
	}
	for _, seed := range slices.Backward(append(slices.Clip(s.history.BackupSeeds), seed)) {
		keys = append(keys, encodeIdentity(kind, mac(seed, kind, nil)))
	}
	return keys
}

// BackupRecipient returns the age recipient of the cluster's backup key. age does not encrypt one file to both
// post-quantum and classic recipients, so postQuantum must say which kind the others are. It returns an error for a Set
// without secret keys.
func (s *Set) BackupRecipient(postQuantum bool) (string, error) {
	classic := s.backupKeys(classicIdentity)
	if classic == nil {
		return "", errors.New("the cluster's backup key is not known without its secret keys")
	}
	if postQuantum {
		key, err := age.ParseHybridIdentity(s.backupKeys(postQuantumIdentity)[0])
		if err != nil {
			return "", err
		}
		return key.Recipient().String(), nil
	}
	key, err := age.ParseX25519Identity(classic[0])
	if err != nil {
		return "", err
	}
	return key.Recipient().String(), nil
}

// BackupIdentities returns the keys that open what was encrypted to [Set.BackupRecipient], now or before any rotation.
// It is nil for a nil Set, and for one without secret keys.
func (s *Set) BackupIdentities() []age.Identity {
	keys := slices.Concat(s.backupKeys(classicIdentity), s.backupKeys(postQuantumIdentity))
	identities, _ := age.ParseIdentities(strings.NewReader(strings.Join(keys, "\n"))) // fails only without keys
	return identities
}

// BackupKeyFiles returns [Set.BackupIdentities] as the contents of [BackupKeyPath] and [PostQuantumBackupKeyPath].
func (s *Set) BackupKeyFiles() (classic, postQuantum Secret) {
	file := func(kind string) Secret {
		return Secret("# These keys open the cluster's backups, and so give its CAs away. The newest is the first.\n" +
			strings.Join(s.backupKeys(kind), "\n") + "\n")
	}
	return file(classicIdentity), file(postQuantumIdentity)
}

// encodeIdentity returns an identity of age in Bech32 (BIP 173). age can read a given secret only from this text, and
// does not export its encoder.
func encodeIdentity(prefix string, secret []byte) string {
	const alphabet = "QPZRY9X8GF2TVDW0S3JN54KHCE6MUA7L"
	const checksumLength = 6
	text := []byte(base32.NewEncoding(alphabet).WithPadding(base32.NoPadding).EncodeToString(secret))
	sum := uint32(1)
	add := func(group byte) {
		overflow := sum >> 25
		sum = (sum&(1<<25-1))<<5 ^ uint32(group)
		for bit, generator := range []uint32{0x3b6a57b2, 0x26508e6d, 0x1ea119fa, 0x3d4233dd, 0x2a1462b3} {
			sum ^= generator * (overflow >> bit & 1)
		}
	}
	lower := []byte(strings.ToLower(prefix))
	for _, c := range lower {
		add(c >> 5)
	}
	add(0)
	for _, c := range lower {
		add(c & 31)
	}
	for _, c := range text {
		add(byte(strings.IndexByte(alphabet, c)))
	}
	for range checksumLength {
		add(0)
	}
	for i := checksumLength - 1; i >= 0; i-- {
		text = append(text, alphabet[(sum^1)>>(5*i)&31])
	}
	return prefix + "1" + string(text)
}
