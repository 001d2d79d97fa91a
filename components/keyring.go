package components

import (
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// signingCAPath holds the certificate of the signing CA alone, while ca.crt has two. The controller manager refuses a
// file with several.
const signingCAPath = layout.PKI + "/signing-ca.crt"

// KeyringFile returns the file [pki.KeyringPath] of a control plane, or nothing if the keys have never changed.
func (in *Input) KeyringFile() []node.Resource {
	if keyring := in.Certs.Keyring(); keyring != nil {
		return []node.Resource{secretFile(pki.KeyringPath, keyring)}
	}
	return nil
}

// signingCAFile returns the file at signingCAPath, or nothing unless the Kubernetes CA is being rotated.
func (in *Input) signingCAFile() []node.Resource {
	if !slices.Contains(in.Certs.Rotation().Keys, pki.KeyKubernetesCA) {
		return nil
	}
	return []node.Resource{textFile(signingCAPath, 0o644, in.Certs.CA(pki.KubernetesCA).Cert)}
}

// signingCertificate returns the path of the certificate with which the controller manager signs.
func (in *Input) signingCertificate() string {
	if in.signingCAFile() != nil {
		return signingCAPath
	}
	return layout.PKI + "/ca.crt"
}
