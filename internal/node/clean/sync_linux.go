package clean

import (
	"errors"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node/machine"
)

// syncPlaces makes the removal of places, or of their content, survive a power cut. It syncs each place that still
// exists, and the nearest parent of each other one.
func syncPlaces(m machine.Machine, places ...string) error {
	for _, place := range places {
		path := m.Path(place)
		err := durable.SyncDir(path)
		for errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
			path = filepath.Dir(path)
			err = durable.SyncDir(path)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
