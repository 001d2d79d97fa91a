package config

import (
	"fmt"
	"path"
	"strings"

	"github.com/slipway/slipway/internal/config/hclfile"
)

// checkDirectory returns why dir on the nodes cannot hold archives or volumes, or "" if it can. It rejects directories
// that are emptied by a reboot or with the cluster.
func checkDirectory(dir, holds, example string) (problem string) {
	switch clean := path.Clean(dir); {
	case !path.IsAbs(dir):
		return fmt.Sprintf("%q is not absolute: it is a directory on the machines, such as %s", dir, example)
	case clean == "/" || !hclfile.Printable(dir):
		return fmt.Sprintf("%q is no directory for %s: name one such as %s", dir, holds, example)
	default:
		for _, place := range []string{"/dev", "/proc", "/sys", "/run", "/tmp", "/etc/kubernetes", "/etc/cni", "/etc/slipway", "/var/lib/etcd", "/var/lib/kubelet", "/var/lib/containerd", "/var/lib/cni", "/var/lib/slipway"} {
			if clean == place || strings.HasPrefix(clean, place+"/") {
				return fmt.Sprintf("What lies in %s does not outlive the cluster or the machine's next start: name another, such as %s", place, example)
			}
		}
	}
	return ""
}
