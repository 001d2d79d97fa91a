package vitals

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// gauges has each file system once, under the first of its paths. A Total is 0 where the kernel has no such limit.
func gauges(m machine.Machine, volumes string) (out []node.Gauge, failed error) {
	total, available := number(m.Field("/proc/meminfo", "MemTotal:"))<<10, number(m.Field("/proc/meminfo", "MemAvailable:"))<<10
	_, threads, _ := strings.Cut(m.FirstLine("/proc/loadavg"), "/")
	sysctl := func(name string) int64 { return number(m.FirstLine("/proc/sys/" + name)) }
	out = []node.Gauge{
		{Kind: node.Memory, Used: total - available, Total: total},
		{Kind: node.PIDs, Used: number(threads), Total: min(sysctl("kernel/pid_max"), sysctl("kernel/threads-max"))},
		{Kind: node.Conntrack, Used: sysctl("net/netfilter/nf_conntrack_count"),
			Total: sysctl("net/netfilter/nf_conntrack_max")},
	}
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

// number is the first word of text; 0 if that is no number.
func number(text string) int64 {
	word, _, _ := strings.Cut(text, " ")
	n, _ := strconv.ParseInt(word, 10, 64)
	return n
}
