package etcddata

import (
	"errors"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// Disk returns the size and the free space of the file system that holds etcd's data.
func Disk(m machine.Machine) (node.EtcdDisk, error) {
	place := m.Path(layout.Etcd)
	var own, above unix.Stat_t
	if err := errors.Join(unix.Stat(place, &own), unix.Stat(filepath.Dir(place), &above)); err != nil {
		return node.EtcdDisk{}, fmt.Errorf("%s: %w", place, err)
	}
	var all unix.Statfs_t
	if err := unix.Statfs(place, &all); err != nil {
		return node.EtcdDisk{}, fmt.Errorf("%s: %w", place, err)
	}
	return node.EtcdDisk{Dedicated: own.Dev != above.Dev, Size: int64(all.Blocks) * all.Bsize, Free: int64(all.Bfree) * all.Bsize}, nil
}
