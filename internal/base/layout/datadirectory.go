package layout

import (
	"path"
	"regexp"
	"slices"
)

// DataPaths returns the directories that data_directory moves to another disk.
func DataPaths() []string { return []string{Containerd, Kubelet, Etcd} }

// DataSource returns where the content of dir is stored on a node with that data directory. That is dir itself, unless
// dir is one of the [DataPaths] and dataDirectory is set.
func DataSource(dataDirectory, dir string) string {
	if dataDirectory == "" || !slices.Contains(DataPaths(), dir) {
		return dir
	}
	return path.Join(dataDirectory, path.Base(dir))
}

var plainPath = regexp.MustCompile(`^(/[A-Za-z0-9._+-]+)+$`)

// IsPlainPath reports whether path is absolute, and needs no quoting in a shell or in a systemd unit.
func IsPlainPath(path string) bool { return plainPath.MatchString(path) }

// DataMark returns the file beside source, a directory in a data directory, which shows that Slipway has made it. Its one
// line names the node and the cluster.
func DataMark(source string) string { return source + ".slipway" }

// EtcdUnbound describes a machine whose etcd data is on its disk, but not mounted at [Etcd].
const EtcdUnbound = "its etcd data is in its data directory, but is not mounted at " + Etcd

// BindEtcdRemedy is the remedy for [EtcdUnbound]. The kubelet's unit mounts it.
const BindEtcdRemedy = "the data is not lost. Run on the machine: systemctl unmask kubelet; systemctl enable --now kubelet"
