package files

import (
	"io/fs"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
)

// SyncUnitLinks writes to the disk what systemctl enable, disable and unmask have changed. systemctl syncs nothing.
func SyncUnitLinks(m machine.Machine) error {
	return filepath.WalkDir(m.Path(layout.Units)+"/", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			err = durable.SyncDir(path)
		}
		return machine.Ignore(fs.ErrNotExist, err)
	})
}
