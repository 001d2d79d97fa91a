package pki

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/json"
	"errors"
)

// SealLeaves returns the leaf certificates and keys that [Set.NodeLeaves] returns for the named nodes, encrypted for a saved
// plan. [Set.OpenLeaves] decrypts them with the same encryption key.
func (s *Set) SealLeaves(nodes []string) ([]byte, error) {
	files := map[string][]byte{}
	for _, node := range nodes {
		for name, kp := range s.NodeLeaves(node) {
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

// OpenLeaves decrypts the result of [Set.SealLeaves], and stores those leaves in the Set. It returns an error if sealed
// is damaged or belongs to another cluster.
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
