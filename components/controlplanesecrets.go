package components

import (
	"fmt"
	"slices"

	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// ControlPlaneSecrets returns the secret files that a new control plane needs, keyed by their path on a control plane: the CAs
// with their keys, the service account key and the encryption configuration. [pki.Rebuild] makes a Set from them.
func (in *Input) ControlPlaneSecrets() (map[string][]byte, error) {
	encryption, err := in.EncryptionFile()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", pki.EncryptionPath, err)
	}
	out := map[string][]byte{pki.EncryptionPath: encryption, access.ListPath: in.Certs.AccessFile()}
	for _, r := range append(slices.Concat(in.KeyringFile(), in.authorityFiles()), in.caFile()) {
		out[r.File.Path] = r.File.Content
	}
	return out, nil
}
