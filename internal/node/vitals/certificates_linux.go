package vitals

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	certutil "k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/internal/layout"
	"github.com/slipway/slipway/internal/node/machine"
)

// certificates reads the files that programs really use. The operator's state directory may hold others.
func certificates(_ context.Context, m machine.Machine) (ends map[string]time.Time, failed error) {
	ends = map[string]time.Time{}
	for _, pattern := range []string{layout.PKI + "/*.crt", layout.EtcdPKI + "/*.crt", layout.EtcdKeys + "/*.crt", layout.KubeletPKI + "/*-current.pem", layout.Kubernetes + "/*.conf"} {
		found, err := filepath.Glob(m.Path(pattern))
		failed = errors.Join(failed, err)
		for _, file := range found {
			if chain, err := readCertificates(file); err != nil {
				failed = errors.Join(failed, err)
			} else if len(chain) > 0 {
				ends[strings.TrimPrefix(file, m.Root)] = chain[0].NotAfter
			}
		}
	}
	return ends, failed
}

func readCertificates(file string) ([]*x509.Certificate, error) {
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
