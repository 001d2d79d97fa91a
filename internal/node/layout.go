package node

import "github.com/slipway/slipway/internal/base/layout"

// Layout says where a machine has its programs and data, and what it lacks. Once a node is installed, Programs,
// DataDirectory and NoExec come from its inventory and stay the same.
type Layout struct {
	Installed bool `json:"installed,omitempty"` // the inventory lists containerd
	// OptPrograms is set if programs go to [layout.OptPrograms].
	OptPrograms   bool   `json:"optPrograms,omitempty"`
	DataDirectory string `json:"dataDirectory,omitempty"` // the one that the node was installed with; "" for none
	// NoExec lists the directories that need a [Mount] of their own, because their file system forbids to run programs.
	NoExec []string `json:"noExec,omitempty"`
	// MissingDisk is the mount point or directory of the data directory's disk, if that is not mounted.
	MissingDisk string `json:"missingDisk,omitempty"`
	// OwnMark is the line that the marks on the missing disk have. ForeignMark is that of the disk in its place, if
	// another node has used that one.
	OwnMark     string `json:"ownMark,omitempty"`
	ForeignMark string `json:"foreignMark,omitempty"`
	// EtcdUnbound is set if etcd's data is in the data directory, but not mounted at [layout.Etcd].
	EtcdUnbound bool `json:"etcdUnbound,omitempty"`
	// UnsafePaths lists the paths through which other users than root could change the data in the data directory.
	UnsafePaths []UnsafePath `json:"unsafePaths,omitempty"`
	// ForeignData lists the directories in the data directory that hold files which are not this node's.
	ForeignData []string `json:"foreignData,omitempty"`
	// FileSystems describes the file system of each directory that Slipway writes to or runs programs from.
	FileSystems map[string]FileSystem `json:"fileSystems,omitempty"`
	// MissingTools lists those of nft and iptables of which the machine has no usable one of its own.
	MissingTools []string `json:"missingTools,omitempty"`

	// NoServiceRoute is set if no route leads to one of [FactsRequest.Services] now.
	NoServiceRoute bool `json:"noServiceRoute,omitempty"`
	// OwnServiceRoute is set if [layout.RouteService] is installed.
	OwnServiceRoute bool `json:"ownServiceRoute,omitempty"`
	// AcceptRA lists the parameters accept_ra of the interfaces on which the kernel follows IPv6 router advertisements.
	AcceptRA []string `json:"acceptRA,omitempty"`
	// NetworkManagers lists the units of NetworkManager and systemd-networkd that are active or enabled.
	NetworkManagers []string `json:"networkManagers,omitempty"`
	// NetworkFiles has the name of the .network file of each interface that systemd-networkd manages.
	NetworkFiles map[string]string `json:"networkFiles,omitempty"`
}

// Programs returns the directory of Slipway's programs.
func (l Layout) Programs() string {
	if l.OptPrograms {
		return layout.OptPrograms
	}
	return layout.Programs
}

// UnsafePath is a directory that another user than root can write to, or a link or file in place of a directory.
type UnsafePath struct {
	Path        string `json:"path"`
	NoDirectory bool   `json:"noDirectory,omitempty"`
}

// FileSystem describes the file system that holds a directory, or would hold it.
type FileSystem struct {
	MountPoint string `json:"mountPoint"`
	// Type is set only for those that cannot hold all data of a node, such as "nfs", "tmpfs" and [XFSWithoutFtype].
	Type       string `json:"type,omitempty"`
	ReadOnly   bool   `json:"readOnly,omitempty"`
	NoExec     bool   `json:"noExec,omitempty"`
	SDCard     bool   `json:"sdCard,omitempty"` // it is on an SD card or an eMMC chip
	Inodes     int64  `json:"inodes,omitempty"` // 0 if their number has no limit
	FreeInodes int64  `json:"freeInodes,omitempty"`
}

// XFSWithoutFtype is the [FileSystem.Type] of an XFS whose directories lack the file types that overlayfs needs.
const XFSWithoutFtype = "xfs with ftype=0"

// Software is a container runtime or a Kubernetes distribution on a machine that is in no cluster of Slipway's.
type Software struct {
	Name   string `json:"name"`   // such as "Docker"
	Unit   string `json:"unit"`   // the path of its systemd unit
	Remove string `json:"remove"` // shell commands that remove or disable it on this machine
}

// Names of [Software] that the nodes of a kubeadm cluster may have.
const (
	Docker     = "Docker"
	Containerd = "containerd"
)

// StaticPodFile is a file that the kubelet reads in its directory of manifests.
type StaticPodFile struct {
	Path string `json:"path"`
	Pod  string `json:"pod,omitempty"` // the name that it declares; "" if it cannot be read
}
