package pki

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// MAC returns the HMAC-SHA256 of data. Its key is derived from the encryption key in use and from purpose.
func (s *Set) MAC(purpose string, data []byte) []byte { return mac(s.EncryptionKey, purpose, data) }

// CheckMAC reports whether sum is the [Set.MAC] of data, under an encryption key that is not retired.
func (s *Set) CheckMAC(purpose string, data, sum []byte) bool {
	return slices.ContainsFunc(s.unretiredEncryptionKeys(), func(k EncryptionKey) bool {
		return hmac.Equal(sum, mac(k.Secret, purpose, data))
	})
}

// Digest returns a keyed hash of data that stays the same when keys are rotated. It hides data, but does not prove
// who computed it: its key is derived from the cluster's first encryption key and from purpose.
func (s *Set) Digest(purpose string, data []byte) []byte {
	first := s.active(KeyEncryption)
	if other, rotates := s.history.Standby[KeyEncryption]; rotates && other.Number < first.Number {
		first = other
	}
	if at := slices.IndexFunc(s.history.Retired, func(r retiredVersion) bool { return r.Key == KeyEncryption }); at >= 0 {
		first = s.history.Retired[at].version
	}
	return mac(first.Secret, purpose, data)
}

// KeyedDigest returns the [Set.Digest] of the digest plain, as "hmac-sha256:HEX". The result is safe to publish: unlike a
// plain digest of the operator's files, it cannot be used to test guesses of the passwords in them.
func (s *Set) KeyedDigest(plain string) string {
	return "hmac-sha256:" + hex.EncodeToString(s.Digest("digest", []byte(plain)))
}

func mac(secret []byte, purpose string, data []byte) []byte {
	key := hmac.New(sha256.New, secret)
	key.Write([]byte("slipway " + purpose))
	sum := hmac.New(sha256.New, key.Sum(nil))
	sum.Write(data)
	return sum.Sum(nil)
}
