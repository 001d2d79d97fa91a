package pods

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// RestoreEtcdManifest copies etcd's manifest back from [node.StoppedManifestsDir], where [Stop] moved it. It does nothing if etcd
// has a manifest, or if none was moved. The caller must hold the machine's lock.
func RestoreEtcdManifest(_ context.Context, m machine.Machine) error {
	manifest := m.Path(layout.Manifests, "etcd.yaml")
	if _, err := os.Stat(manifest); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	content, err := os.ReadFile(m.Path(layout.Home, node.StoppedManifestsDir, "etcd.yaml"))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	return files.ReplacePrivate(manifest, content)
}
