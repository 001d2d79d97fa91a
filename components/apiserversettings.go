package components

import (
	"encoding/base64"
	"slices"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"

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
	return append(append(audit, admission...),
		textFile(authenticationPath, 0o600, authentication),
		secretFile(pki.EncryptionPath, encryption),
	), nil
}

// EncryptionFile gives API servers the key of Secrets.
func (in *Input) EncryptionFile() ([]byte, error) { return encode(in.encryption()) }

// encryption seals Secrets in etcd. identity comes last, so that objects written before can still be read.
func (in *Input) encryption() *apiserverv1.EncryptionConfiguration {
	key := apiserverv1.Key{Name: "key1", Secret: base64.StdEncoding.EncodeToString(in.Certs.EncryptionKey)}
	providers := []apiserverv1.ProviderConfiguration{
		{Secretbox: &apiserverv1.SecretboxConfiguration{Keys: []apiserverv1.Key{key}}},
		{Identity: &apiserverv1.IdentityConfiguration{}},
	}
	if in.Unsealed { // the first writes, all read
		slices.Reverse(providers)
	}
	return &apiserverv1.EncryptionConfiguration{
		TypeMeta: typeMeta("apiserver.config.k8s.io/v1", "EncryptionConfiguration"),
		Resources: []apiserverv1.ResourceConfiguration{{
			Resources: []string{"secrets"},
			Providers: providers,
		}},
	}
}
