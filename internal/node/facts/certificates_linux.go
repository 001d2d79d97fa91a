package facts

import (
	"crypto/x509"
	"fmt"
	"path/filepath"

	"k8s.io/client-go/tools/clientcmd"
	certutil "k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/node/machine"
)

// certificates returns the first certificate of each file that has one, as DER, by path.
func certificates(m machine.Machine, paths []string) map[string][]byte {
	found := map[string][]byte{}
	for _, path := range paths {
		if chain, err := ReadCertificates(m.Path(path)); err == nil && len(chain) > 0 {
			found[path] = chain[0].Raw
		}
	}
	return found
}

// ReadCertificates returns the certificates in a PEM file, or the client certificates that a kubeconfig embeds.
// The name of a kubeconfig ends in .conf.
func ReadCertificates(file string) ([]*x509.Certificate, error) {
	if filepath.Ext(file) != ".conf" {
		return certutil.CertsFromFile(file)
	}
	config, err := clientcmd.LoadFromFile(file)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be read as a kubeconfig", file) // the reason may quote a key
	}
	for _, user := range config.AuthInfos {
		if len(user.ClientCertificateData) > 0 {
			return certutil.ParseCertsPEM(user.ClientCertificateData)
		}
	}
	return nil, nil
}
