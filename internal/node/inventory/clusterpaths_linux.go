package inventory

import (
	"io/fs"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/node/machine"
)

// The results of [PathState]. The inventory stores them.
const (
	Absent = "absent" // nothing is at the path
	Empty  = "empty"  // an empty directory
	Used   = "used"   // a directory with content, or a file
)

// clusterPaths backs [ClusterPaths].
var clusterPaths = [...]string{
	"/etc/kubernetes",
	"/etc/cni",
	"/opt/cni",
	"/opt/containerd",
	"/var/lib/cni",
	"/var/lib/kubelet",
	"/var/lib/containerd",
	"/var/lib/etcd",
	"/var/log/pods",
	"/var/log/containers",
	"/var/log/kubernetes",
	"/run/containerd",
	"/run/flannel",
	"/run/netns",
	"/run/xtables.lock",
	"/usr/libexec/kubernetes",
}

// ClusterPaths returns the paths that a running cluster fills by itself, such as /var/lib/kubelet. They are not
// resources of a state.
func ClusterPaths() []string { return slices.Clone(clusterPaths[:]) }

// PathState returns [Absent], [Empty] or [Used] for one of the [ClusterPaths].
func PathState(m machine.Machine, place string) string {
	list, err := os.ReadDir(m.Path(place))
	list = slices.DeleteFunc(list, func(e fs.DirEntry) bool { return e.Name() == machine.BlobsDirName }) // sent before the first look
	switch {
	case err == nil && len(list) == 0:
		return Empty
	case err == nil:
		return Used
	}
	if _, err := os.Lstat(m.Path(place)); err == nil {
		return Used // a file
	}
	return Absent
}
