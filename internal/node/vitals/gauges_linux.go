package vitals

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/machine"
)

// gauges has each file system once, under the first of its paths. A Total is 0 where the kernel has no such limit.
func gauges(m machine.Machine, volumes string) (out []node.Gauge, failed error) {
	out = facts.ReadKernelGauges(m)
	type mount struct {
		device   uint64
		readOnly bool
	}
	seen := map[mount]bool{}
	for _, dir := range []string{"/var", layout.Containerd, layout.Kubelet, layout.Etcd, "/var/log", "/var/log/pods",
		"/var/lib/cni", "/run", cmp.Or(volumes, "/var")} {
		var disk unix.Statfs_t
		var on unix.Stat_t
		if err := cmp.Or(unix.Statfs(m.Path(dir), &disk), unix.Stat(m.Path(dir), &on)); err != nil {
			failed = errors.Join(failed, machine.Ignore(fs.ErrNotExist, fmt.Errorf("%s: %w", dir, err)))
			continue
		}
		if is := (mount{on.Dev, disk.Flags&unix.ST_RDONLY != 0}); !seen[is] {
			seen[is] = true
			used := int64(disk.Blocks-disk.Bfree) * disk.Bsize // as df counts: without what is reserved
			out = append(out,
				node.Gauge{Kind: node.DiskSpace, Path: dir, Used: used, Total: used + int64(disk.Bavail)*disk.Bsize,
					ReadOnly: is.readOnly},
				node.Gauge{Kind: node.Inodes, Path: dir, Used: int64(disk.Files - disk.Ffree), Total: int64(disk.Files)})
		}
	}
	return out, failed
}
