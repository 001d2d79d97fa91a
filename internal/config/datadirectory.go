package config

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config/hclfile"
)

// DataDir returns the directory that holds the data of containerd, the kubelet and etcd on node n: the node's own, or
// else the cluster's. It returns "" for the default, [layout.DataDirectory].
func (c *Cluster) DataDir(n Node) string {
	if dir := cmp.Or(n.DataDirectory, c.DataDirectory); dir != layout.DataDirectory {
		return dir
	}
	return ""
}

// CheckDataDirectory returns why dir cannot be a data directory, or "" if it can.
func CheckDataDirectory(dir string) (problem string) {
	if problem := checkDirectory(dir, "a node's data", "/data"); problem != "" {
		return problem
	}
	dir = path.Clean(dir)
	top, _, _ := strings.Cut(dir[1:], "/")
	switch {
	case !layout.IsPlainPath(dir):
		return fmt.Sprintf("%q has other characters than letters, digits and / . _ + -: name one such as /data", dir)
	case slices.Contains([]string{"bin", "boot", "etc", "lib", "lib64", "sbin", "usr"}, top) || dir == "/opt":
		return fmt.Sprintf("%s belongs to the system: name a directory on the disk for the data, such as /data", dir)
	}
	return ""
}

// readDataDirectory returns the data_directory of a block, or "" if it has none or a wrong one.
func (d *draft) readDataDirectory(s hclfile.Section) string {
	dir, ok := s.Text("data_directory")
	if !ok {
		return ""
	}
	if problem := CheckDataDirectory(dir); problem != "" {
		s.Errorf(s.At("data_directory"), "Bad directory", "%s.", problem)
		return ""
	}
	return path.Clean(dir)
}

// checkDataDirectories refuses volumes and archives in the directories that are emptied with the cluster.
func (d *draft) checkDataDirectories() {
	for i, n := range d.Nodes {
		kept := []string{d.VolumesDir(n)}
		if d.Backup != nil && n.Role == ControlPlane {
			kept = append(kept, d.Backup.Directory)
		}
		for _, data := range layout.DataPaths() {
			source := layout.DataSource(d.DataDir(n), data)
			for _, dir := range kept {
				if source != data && strings.HasPrefix(dir+"/", source+"/") {
					d.Errorf(d.nodes[i].head, "Bad directory",
						"%s is emptied with the cluster, so %s cannot be in it. Name a directory beside it.", source, dir)
				}
			}
		}
	}
}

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
