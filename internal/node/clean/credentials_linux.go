package clean

import (
	"errors"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/apiaccess"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/pki"
	"github.com/slipway/slipway/pki/access"
)

// removeGeneratedCredentials deletes the files that the machine has derived from resources of its inventory: the API
// server's from the access list, and the kubelet's certificates from their seeds. They would otherwise stay in a
// directory that was in use before Slipway.
func removeGeneratedCredentials(p *resource.Pass) error {
	patterns := map[string][]string{
		access.ListPath:          apiaccess.GeneratedPaths(),
		pki.KubeletClientCurrent: {layout.KubeletPKI + "/kubelet-client-*.pem"},
		pki.KubeletServerCurrent: {layout.KubeletPKI + "/kubelet-server-*.pem"},
	}
	var errs []error
	for source, derived := range patterns {
		if e := p.Inventory.Entry(node.KindFile.ID(source)); e == nil || e.Saved { // the former files come back
			continue
		}
		for _, pattern := range derived {
			found, err := filepath.Glob(p.Path(pattern))
			errs = append(errs, err)
			for _, path := range found {
				errs = append(errs, durable.Remove(path))
			}
		}
	}
	return errors.Join(errs...)
}
