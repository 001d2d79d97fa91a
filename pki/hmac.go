package pki

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
)

// MAC returns the HMAC-SHA256 of data. Its key is derived from the Set's encryption key and from purpose.
func (s *Set) MAC(purpose string, data []byte) []byte {
	key := hmac.New(sha256.New, s.EncryptionKey)
	key.Write([]byte("slipway " + purpose))
	mac := hmac.New(sha256.New, key.Sum(nil))
	mac.Write(data)
	return mac.Sum(nil)
}

// KeyedDigest returns an HMAC of the digest plain, as "hmac-sha256:HEX". The result is safe to publish: unlike a plain
// digest of the operator's files, it cannot be used to test guesses of the passwords in them.
func (s *Set) KeyedDigest(plain string) string {
	return "hmac-sha256:" + hex.EncodeToString(s.MAC("digest", []byte(plain)))
}
