package node

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
)

// Fingerprint changes when what r puts on the machine does. A binary or image that is merely
// packed differently is the same.
func (r Resource) Fingerprint() string {
	switch {
	case r.Binary != nil:
		b := *r.Binary
		b.Blob, b.In = Blob{}, nil
		r.Binary = &b
	case r.Image != nil:
		return r.Image.Manifest.Digest
	}
	b, err := json.Marshal(r)
	if err != nil {
		panic(err) // a Resource is plain data
	}
	return Hash(b)
}

// Hash returns the plain digest of b. Never show it for content that may hold a password.
func Hash(b []byte) string {
	sum := sha256.Sum256(b)
	return "sha256:" + hex.EncodeToString(sum[:])
}
