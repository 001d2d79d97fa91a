package components

import (
	"encoding/base64"
	"slices"

	apiserverv1 "k8s.io/apiserver/pkg/apis/apiserver/v1"
)

// EncryptionFile returns the API server's EncryptionConfiguration as YAML. It contains the key that encrypts Secrets in
// etcd.
func (in *Input) EncryptionFile() ([]byte, error) { return encode(in.encryption()) }

// encryption seals Secrets in etcd. identity comes last, so that objects written before can still be read.
func (in *Input) encryption() *apiserverv1.EncryptionConfiguration {
	var keys []apiserverv1.Key
	for _, key := range in.Certs.EncryptionKeys() {
		keys = append(keys, apiserverv1.Key{Name: key.Name, Secret: base64.StdEncoding.EncodeToString(key.Secret)})
	}
	providers := []apiserverv1.ProviderConfiguration{
		{Secretbox: &apiserverv1.SecretboxConfiguration{Keys: keys}},
		{Identity: &apiserverv1.IdentityConfiguration{}},
	}
	if in.WritesPlaintext { // the first writes, all read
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
