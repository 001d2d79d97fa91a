package facts

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// disks measures where a cluster's data goes: where that does not exist yet, what will hold it.
func disks(m machine.Machine, f *node.Facts, more []string) error {
	f.DiskFree, f.DiskTotal, f.FileSystem = map[string]int64{}, map[string]int64{}, map[string]uint64{}
	for _, path := range append([]string{"/", layout.Containerd, layout.Etcd, layout.Kubelet}, more...) {
		there := path
		var st unix.Statfs_t
		err := unix.Statfs(m.Path(there), &st)
		for errors.Is(err, fs.ErrNotExist) && there != "/" {
			there = filepath.Dir(there)
			err = unix.Statfs(m.Path(there), &st)
		}
		if err != nil {
			return fmt.Errorf("measure %s: %w", there, err)
		}
		var on unix.Stat_t
		if err := unix.Stat(m.Path(there), &on); err != nil {
			return fmt.Errorf("look at %s: %w", there, err)
		}
		f.DiskFree[path], f.DiskTotal[path] = int64(st.Bavail)*st.Bsize, int64(st.Blocks)*st.Bsize
		f.FileSystem[path] = on.Dev
	}
	return nil
}
