package archive

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"filippo.io/age"
)

// sealed is the plaintext of secrets.age.
type sealed struct {
	Files map[string][]byte `json:"files"` // by their paths on a control plane
}

func hexSum(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

func seal(s sealed, recipients []Recipient) ([]byte, error) {
	var keys []age.Recipient
	for _, r := range recipients {
		keys = append(keys, r.key)
	}
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	w, err := age.Encrypt(&out, keys...)
	if err != nil {
		return nil, fmt.Errorf("encrypt the keys: %w", err)
	}
	if _, err := w.Write(text); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// DecryptKeys decrypts the cluster's key files and returns them by their path on a control plane, as pki.Rebuild takes
// them. It returns an input error if no identity matches a recipient.
func (a *Archive) DecryptKeys(identities ...Identity) (map[string][]byte, error) {
	wrong := wrongKeyError(a.path, a.manifest.Recipients, len(identities))
	if len(identities) == 0 {
		return nil, wrong
	}
	r, err := age.Decrypt(bytes.NewReader(a.sealed), identities...)
	var none *age.NoIdentityMatchError
	if errors.As(err, &none) {
		return nil, wrong
	}
	if err != nil {
		return nil, a.damaged("decrypt %s: %v", secretsEntry, err)
	}
	text, err := io.ReadAll(io.LimitReader(r, maxSecrets+1))
	if err != nil {
		return nil, a.damaged("decrypt %s: %v", secretsEntry, err)
	}
	var s sealed
	if err := json.Unmarshal(text, &s); err != nil {
		return nil, a.damaged("%s does not hold keys as slipway writes them", secretsEntry)
	}
	return s.Files, nil
}
