package components

import (
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/pki"
)

// apiserverSettings are the files that the API server reads beside its flags.
func (in *Input) apiserverSettings() ([]node.Resource, error) {
	audit, err := in.audit()
	if err != nil {
		return nil, err
	}
	admission, err := in.admission()
	if err != nil {
		return nil, err
	}
	authentication, err := encode(in.authentication())
	if err != nil {
		return nil, err
	}
	encryption, err := in.EncryptionFile()
	if err != nil {
		return nil, err
	}
	authorizers, err := in.authorizersFile()
	if err != nil {
		return nil, err
	}
	return append(append(audit, admission...),
		authorizers,
		textFile(authenticationPath, 0o600, authentication),
		secretFile(pki.EncryptionPath, encryption),
	), nil
}
