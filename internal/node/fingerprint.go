package node

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
)

// Fingerprint returns a digest of what r puts on a machine. It stays the same if a binary or an image is only packed
// differently, or if a certificate is renewed.
func (r Resource) Fingerprint() string {
	switch {
	case r.Binary != nil:
		b := *r.Binary
		b.Blob, b.In = Blob{}, nil
		r.Binary = &b
	case r.File != nil && r.File.Renewal != nil:
		f := *r.File
		f.Content = nil
		r.File = &f
	case r.Image != nil:
		return r.Image.Manifest.Digest
	}
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // a Resource is plain data
	}
	return Hash(b)
}

// Hash returns "sha256:" and the hex digest of b. The digest is not keyed, so never show it for content that may hold a
// password.
func Hash(b []byte) string {
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:])
}
