package pki

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
)

// MAC returns the HMAC-SHA256 of data under a key that only holders of the Set have. Each purpose has its own key.
func (s *Set) MAC(purpose string, data []byte) []byte {
	key := hmac.New(sha256.New, s.EncryptionKey)
	key.Write([]byte("slipway " + purpose))
	mac := hmac.New(sha256.New, key.Sum(nil))
	mac.Write(data)
	return mac.Sum(nil)
}

// KeyedDigest turns the plain digest of the operator's files into one that others may see. The files may hold passwords, and a reader
// could test guesses against the plain one.
func (s *Set) KeyedDigest(plain string) string {
	return "hmac-sha256:" + hex.EncodeToString(s.MAC("digest", []byte(plain)))
}

// SealLeaves encrypts the leaves of the named nodes and the administrator's, so that a saved plan can carry them.
// Only a Set of the same cluster can open the result.
func (s *Set) SealLeaves(nodes []string) ([]byte, error) {
	files := map[string][]byte{}
	for _, node := range nodes {
		for name, kp := range s.Node(node) {
			at := leafFile(node, name)
			if name == Admin {
				at = leafFile("", name)
			}
			files[at+".crt"], files[at+".key"] = kp.Cert, kp.Key
		}
	}
	text, err := json.Marshal(files)
	if err != nil {
		return nil, err
	}
	aead, err := s.leafCipher()
	if err != nil {
		return nil, err
	}
	return aead.Seal(nil, nil, text, nil), nil
}

// OpenLeaves puts the leaves that [Set.SealLeaves] has encrypted into the Set.
// It fails if they are damaged or of another cluster.
func (s *Set) OpenLeaves(sealed []byte) error {
	aead, err := s.leafCipher()
	if err != nil {
		return err
	}
	text, err := aead.Open(nil, nil, sealed, nil)
	if err != nil {
		return errors.New("the certificates are damaged, or belong to another cluster")
	}
	var files map[string][]byte
	if err := json.Unmarshal(text, &files); err != nil {
		return err
	}
	s.putLeaves(files)
	return nil
}

func (s *Set) leafCipher() (cipher.AEAD, error) {
	block, err := aes.NewCipher(s.MAC("saved plan", nil))
	if err != nil {
		return nil, err
	}
	return cipher.NewGCMWithRandomNonce(block)
}
