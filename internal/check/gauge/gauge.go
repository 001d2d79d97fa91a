// Package gauge judges how full a resource of a machine is.
package gauge

import (
	"fmt"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/node"
)

// Judge returns the problem of a resource that is at least 90 % used, and whether there is one. It is a warning below
// 99 %. etcd stops all writes at its quota, so that is a failure from 80 %.
// g.Path must be safe to paste into a shell.
func Judge(g node.Gauge) (p check.Problem, low bool) {
	share := float64(g.Used) / float64(g.Total)
	plenty := g.Kind == node.DiskSpace && g.Total-g.Used > 20<<30
	limit := 0.9
	if g.Kind == node.EtcdQuota {
		limit = 0.8
	}
	if g.Total <= 0 || share < limit || plenty {
		return check.Problem{}, false
	}
	what := strings.TrimSuffix(string(g.Kind)+" in "+g.Path, " in ")
	p = check.Problem{What: "the machine has run out of " + what}
	if g.Kind == node.EtcdQuota {
		p.What = "etcd's database has almost reached its quota"
	} else if share < 0.99 {
		p = check.Problem{What: "the machine is running out of " + what, Warning: true}
	}
	p.Evidence = []string{fmt.Sprintf("%.0f %% full: %d of %d", 100*share, g.Used, g.Total)}
	if slices.Contains([]node.GaugeKind{node.DiskSpace, node.Memory, node.EtcdQuota}, g.Kind) {
		p.Evidence = []string{fmt.Sprintf("%.0f %% full: %d of %d MiB", 100*share, g.Used>>20, g.Total>>20)}
	}
	p.Remedy = map[node.GaugeKind]string{
		node.DiskSpace: "find what takes it, on the machine: `du -xh " + sanitize.ShellWord(g.Path) + " | sort -h | tail`",
		node.Inodes:    "find the many files, on the machine: `du -x --inodes " + sanitize.ShellWord(g.Path) + " | sort -n | tail`",
		node.Memory:    "find what takes it, on the machine: `ps -eo rss,comm --sort=-rss | head`",
		node.PIDs:      "find what takes them, on the machine: `ps -eo nlwp,comm --sort=-nlwp | head`",
		node.Conntrack: fmt.Sprintf("on the machine: `sysctl -w net.netfilter.nf_conntrack_max=%d`", 2*g.Total),
		node.EtcdQuota: "`slipway etcd defrag` frees space, and `etcd { quota_gib = … }` in the cluster file allows more; " +
			"if it is full already: `slipway etcd defrag --compact`",
	}[g.Kind]
	return p, true
}
