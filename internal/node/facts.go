package node

import (
	"net/netip"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
)

// Facts describes a machine: its operating system, hardware, network and cluster membership. It holds no secrets. Some
// fields are filled only if [FactsRequest] requests them.
type Facts struct {
	Time        time.Time         `json:"time"`
	Hostname    string            `json:"hostname"`
	MachineID   string            `json:"machineID"`
	BootID      string            `json:"bootID"`
	OS          string            `json:"os"`   // PRETTY_NAME
	Arch        string            `json:"arch"` // GOARCH
	Kernel      string            `json:"kernel"`
	Systemd     bool              `json:"systemd"`     // PID 1 is systemd and answers
	Cgroup      int               `json:"cgroup"`      // 1 or 2
	Container   string            `json:"container"`   // systemd-detect-virt --container; "" on a real machine or VM
	CapResource bool              `json:"capResource"` // CAP_SYS_RESOURCE in the bounding set
	CPUs        int               `json:"cpus"`
	OnlineCPUs  string            `json:"onlineCPUs,omitempty"` // their numbers, such as 0-3
	MemoryBytes int64             `json:"memoryBytes"`
	DiskFree    map[string]int64  `json:"diskFree"` // bytes free, for / and each directory that a cluster fills
	DiskTotal   map[string]int64  `json:"diskTotal"`
	FileSystem  map[string]uint64 `json:"fileSystem"` // device number by path: equal where one file system holds both
	// SyncTime is the 99th percentile of the fsync latency on etcd's disk. It is 0 unless [FactsRequest.Sync] was set and the
	// machine is in no cluster.
	SyncTime    time.Duration     `json:"syncTime,omitempty"`
	Swap        []string          `json:"swap"`                  // active swap devices and files
	Addresses   map[string]string `json:"addresses"`             // address → interface
	MTU         map[string]int    `json:"mtu"`                   // interface → MTU
	Resolvers   []string          `json:"resolvers"`             // nameservers of ResolvConf that are not loopback
	ResolvConf  string            `json:"resolvConf"`            // file for the kubelet: /run/systemd/resolve/resolv.conf under systemd-resolved
	CABundle    string            `json:"roots"`                 // path of the system's CA certificates; "" if there are none
	Missing     []string          `json:"missing"`               // kernel features or programs looked for and absent: "overlay", "br_netfilter", …
	Modular     bool              `json:"modular"`               // kernel with loadable modules
	Ports       map[int]string    `json:"ports"`                 // listening TCP ports of those asked for → process name
	Leftovers   []string          `json:"leftovers"`             // paths of another tool's cluster: /etc/kubernetes/…, /var/lib/etcd/member
	Cluster     string            `json:"cluster"`               // State.Cluster last converged here; "" on a bare machine
	ClusterName string            `json:"clusterName,omitempty"` // State.ClusterName last converged here
	Node        string            `json:"node"`                  // State.Node last converged here
	Unreachable map[string]string `json:"unreachable"`           // asked-for addresses without a route → error
	Running     []string          `json:"running"`               // asked-for programs of which a process lives
	Connected   []netip.AddrPort  `json:"connected"`             // asked-for servers to which a TCP connection is open
	EtcdData    EtcdDataState     `json:"etcdData,omitempty"`    // on a control plane
	EtcdUser    Account           `json:"etcdUser"`              // the user that etcd runs as; it may not exist yet
	Copy        bool              `json:"copy,omitempty"`        // the cluster is a restored copy, and the original may still run

	Operation *Operation `json:"operation,omitempty"` // the operation that has claimed the machine; nil for none

	// MissingControllers are the cgroup controllers that the kubelet needs and that are off, such as "memory".
	MissingControllers []string `json:"missingControllers,omitempty"`

	// GlobalProxy is set if systemd gives an HTTPS proxy to all services.
	GlobalProxy bool `json:"globalProxy,omitempty"`

	// RivalTunnels are the VXLAN interfaces of others beside which slipway-network cannot create its own.
	RivalTunnels []string `json:"rivalTunnels,omitempty"`

	Firewall FirewallFacts `json:"firewall,omitzero"`
	Reach    Reach         `json:"reach,omitzero"` // zero unless it was asked for

	// PrivateRoot is set if the root mount is not shared.
	PrivateRoot bool `json:"privateRoot,omitempty"`
	// SwapServices are the installed systemd services that turn swap on.
	SwapServices []string `json:"swapServices,omitempty"`
	// NextKernel is the release of the kernel that the next boot starts, if that is known and is not Kernel. NextMissing are
	// the modules of a node that only the running one has.
	NextKernel  string   `json:"nextKernel,omitempty"`
	NextMissing []string `json:"nextMissing,omitempty"`

	// Certificates are those in the asked-for files, as DER, by path. Files that are missing or unreadable are left
	// out.
	Certificates map[string][]byte `json:"certificates,omitempty"`
	// PodObstacle says why no new pod can start. It is "" if one can, or if that was not asked.
	PodObstacle string `json:"podObstacle,omitempty"`
	// CertificateReport is zero unless it was asked for.
	CertificateReport CertificateReport `json:"certificateReport,omitzero"`

	Layout     Layout          `json:"layout,omitzero"`
	StaticPods []StaticPodFile `json:"staticPods,omitempty"`
	Gauges     []Gauge         `json:"gauges,omitempty"` // of memory, process IDs and connection tracking
	// UnfitResolver is [ResolverStatus.Unfit] for ResolvConf.
	UnfitResolver string `json:"unfitResolver,omitempty"`
	// Software and Routes are set only on a machine that is in no cluster.
	Software []Software `json:"software,omitempty"`
	Routes   []Route    `json:"routes,omitempty"`
	// Distributions are ID and ID_LIKE of os-release, such as rocky, rhel and fedora.
	Distributions []string        `json:"distributions,omitempty"`
	Security      SecurityModules `json:"security,omitzero"`
	CloudSetup    bool            `json:"cloudSetup,omitempty"` // NetworkManager's nm-cloud-setup is enabled
	// VolumesDisk is the mount point where the disk of Ask.Volumes is missing; "" if it is there.
	VolumesDisk string `json:"volumesDisk,omitempty"`
	// Routers are the next hops of those asked-for addresses that are not on a link of the machine.
	Routers map[string]string `json:"routers,omitempty"`

	// Schedules has systemd's error for each of [FactsRequest.Schedules] that it rejects.
	Schedules map[string]string `json:"schedules,omitempty"`

	// Overrides has the file names of the systemd drop-ins that replace a unit's ExecStart, by unit.
	Overrides map[string][]string `json:"overrides,omitempty"`
	// HandedOver is set if the machine has the file [layout.HandedOver].
	HandedOver bool `json:"handedOver,omitempty"`
	// RuntimeDropIns has the files that extend containerd's configuration, by path. They may hold passwords.
	RuntimeDropIns map[string][]byte `json:"runtimeDropIns,omitempty"`
}

// Owner returns the cluster and the node that the machine belongs to.
func (f Facts) Owner() Owner {
	return Owner{Cluster: f.Cluster, ClusterName: f.ClusterName, Node: f.Node}
}

// FactsRequest lists the additional checks to make while gathering [Facts].
type FactsRequest struct {
	Ports         []int          `json:"ports"`                   // TCP ports to check for listeners
	Routes        []string       `json:"routes"`                  // addresses that must have a route from here
	Programs      []string       `json:"programs"`                // names of processes to look for, at most 15 bytes each
	Disks         []string       `json:"disks,omitempty"`         // more paths to measure as DiskFree
	Volumes       string         `json:"volumes,omitempty"`       // directory of local volumes, whose disk must be mounted
	DataDirectory string         `json:"dataDirectory,omitempty"` // the declared one; "" for none
	Services      []netip.Prefix `json:"services,omitempty"`      // the service ranges, to check for routes
	// Servers are addresses and ports to check for an established TCP connection from the machine.
	Servers []netip.AddrPort `json:"servers,omitempty"`
	// Certificates are paths of PEM files and of kubeconfigs, whose names end in .conf.
	Certificates      []string            `json:"certificates,omitempty"`
	CertificateReport *CertificateRequest `json:"certificateReport,omitempty"`
	Firewall          *FirewallRequest    `json:"firewall,omitempty"` // nil asks only for FirewallFacts.Tools
	Reach             *ReachRequest       `json:"reach,omitempty"`

	// Schedules are systemd calendar expressions to validate.
	Schedules   []string `json:"schedules,omitempty"`
	Sync        bool     `json:"sync,omitempty"`        // measure Facts.SyncTime, which takes up to a second
	PodObstacle bool     `json:"podObstacle,omitempty"` // look for Facts.PodObstacle
}

// EmptyDropIn is the content of a systemd drop-in that masks another of the same name, which would replace a unit's
// ExecStart.
const EmptyDropIn = "# Written by slipway: it hides the drop-in of this name, which would run another program.\n"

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
	// OwnIPTables is set if Slipway has installed its script of that name.
	OwnIPTables bool `json:"ownIPTables,omitempty"`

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

// SecurityModules describes the machine's mandatory access control.
type SecurityModules struct {
	SELinux   bool `json:"selinux,omitempty"`   // SELinux has a policy, and is enforcing or permissive
	Enforcing bool `json:"enforcing,omitempty"` // SELinux denies what its policy does not allow
	// RuntimeDomain is the policy's domain for a container runtime: [RedHatRuntimeDomain], [ReferenceRuntimeDomain],
	// or "" if the policy knows no containers.
	RuntimeDomain string `json:"runtimeDomain,omitempty"`
	// MissingTools are the programs that Slipway needs for SELinux and does not find.
	MissingTools []string `json:"missingTools,omitempty"`
	// NoAppArmorParser is set if AppArmor is on, and containerd would not find apparmor_parser.
	NoAppArmorParser bool `json:"noAppArmorParser,omitempty"`
}

// The SELinux domains of a container runtime.
const (
	RedHatRuntimeDomain    = "container_runtime_t" // in container-selinux
	ReferenceRuntimeDomain = "dockerd_t"           // in the reference policy, which Debian has
)

// SELinuxModule is a resource for a module of the SELinux policy.
type SELinuxModule struct {
	Name string `json:"name"`
	CIL  string `json:"cil"` // the source, in the Common Intermediate Language
}

// ImageInfo describes an image in a machine's containerd.
type ImageInfo struct {
	Ref    string `json:"ref"`
	Digest string `json:"digest"` // of its manifest
	Pinned bool   `json:"pinned"` // the kubelet does not delete it
	Bundle bool   `json:"bundle"` // from the cluster's bundle
}
