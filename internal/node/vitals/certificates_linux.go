package vitals

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/machine"
)

// certificates reads the files that programs really use. The operator's state directory may hold others.
func certificates(_ context.Context, m machine.Machine) (ends map[string]time.Time, failed error) {
	ends = map[string]time.Time{}
	for _, pattern := range []string{layout.PKI + "/*.crt", layout.EtcdPKI + "/*.crt", layout.EtcdKeys + "/*.crt",
		layout.KubeletPKI + "/*-current.pem", layout.Kubernetes + "/*.conf"} {
		found, err := filepath.Glob(m.Path(pattern))
		failed = errors.Join(failed, err)
		for _, file := range found {
			if chain, err := facts.ReadCertificates(file); err != nil {
				failed = errors.Join(failed, err)
			} else if len(chain) > 0 {
				ends[strings.TrimPrefix(file, m.Root)] = chain[0].NotAfter
			}
		}
	}
	return ends, failed
}
