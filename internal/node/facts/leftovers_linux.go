package facts

import (
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/machine"
)

// traces are the files of other clusters and pod networks that Slipway would overwrite, or use by mistake.
var traces = [...]string{
	"/etc/kubernetes/*.conf",
	"/etc/kubernetes/manifests/*",
	"/etc/kubernetes/pki/*",
	"/var/lib/etcd/member",
	"/var/lib/kubelet/config.yaml",
	"/etc/cni/net.d/*.conf", "/etc/cni/net.d/*.conflist", "/etc/cni/net.d/*.json",
}

// leftovers lists what of another cluster is on a machine that is none of ours.
func leftovers(m machine.Machine) []string {
	var out []string
	for _, pattern := range traces {
		found, err := filepath.Glob(m.Path(pattern))
		if err != nil {
			continue // no pattern here is malformed: TestTraces
		}
		for _, path := range found {
			if info, err := os.Lstat(path); err == nil && info.Size() >= 0 {
				rel, err := filepath.Rel(m.Path("/"), path)
				if err == nil {
					out = append(out, "/"+rel)
				}
			}
		}
	}
	// The socket of a containerd that has ended does no harm.
	if conn, err := net.DialTimeout("unix", m.Path(containerd.Socket), time.Second); err == nil {
		_ = conn.Close()
		out = append(out, containerd.Socket)
	}
	slices.Sort(out)
	return out
}
