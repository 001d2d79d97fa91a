package inventory

import (
	"io/fs"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/node/machine"
)

// What can be at a place.
const (
	Absent = "Absent"
	Empty  = "empty"
	Used   = "used"
)

// places are what a running cluster fills on its own, beyond the resources of a State.
var places = [...]string{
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

// Places are what a running cluster fills on its own, beyond the resources of a State.
func Places() []string { return slices.Clone(places[:]) }

// PlaceState tells what is at a place: one of the words above.
func PlaceState(m machine.Machine, place string) string {
	list, err := os.ReadDir(m.Path(place))
	list = slices.DeleteFunc(list, func(e fs.DirEntry) bool { return e.Name() == machine.BlobsBeside }) // sent before the first look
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
