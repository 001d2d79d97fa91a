package node

import (
	"net/netip"
	"time"
)

// Facts describes a machine: its operating system, hardware, network and cluster membership. It holds no secrets. Some
// fields are filled only if [FactsRequest] requests them.
type Facts struct {
	Time         time.Time         `json:"time"`
	Hostname     string            `json:"hostname"`
	MachineID    string            `json:"machineID"`
	BootID       string            `json:"bootID"`
	OS           string            `json:"os"`   // PRETTY_NAME
	Arch         string            `json:"arch"` // GOARCH
	Kernel       string            `json:"kernel"`
	Systemd      bool              `json:"systemd"`      // PID 1 is systemd and answers
	Cgroup       int               `json:"cgroup"`       // 1 or 2
	Container    string            `json:"container"`    // systemd-detect-virt --container; "" on a real machine or VM
	InitialNetNS bool              `json:"initialNetNS"` // nf_conntrack_max is writable only there
	CapResource  bool              `json:"capResource"`  // CAP_SYS_RESOURCE in the bounding set
	CPUs         int               `json:"cpus"`
	OnlineCPUs   string            `json:"onlineCPUs,omitempty"` // their numbers, such as 0-3
	MemoryBytes  int64             `json:"memoryBytes"`
	DiskFree     map[string]int64  `json:"diskFree"` // bytes free, for / and each directory that a cluster fills
	DiskTotal    map[string]int64  `json:"diskTotal"`
	FileSystem   map[string]uint64 `json:"fileSystem"` // device number by path: equal where one file system holds both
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

	// RivalTunnels are the VXLAN interfaces of others beside which flannel cannot create its own.
	RivalTunnels []string `json:"rivalTunnels,omitempty"`

	Firewall FirewallFacts `json:"firewall,omitzero"`

	// Certificates are those in the asked-for files, as DER, by path. Files that are missing or unreadable are left
	// out.
	Certificates map[string][]byte `json:"certificates,omitempty"`
	// PodObstacle says why no new pod can start. It is "" if one can, or if that was not asked.
	PodObstacle string `json:"podObstacle,omitempty"`
	// Drift has a line for each difference from the last applied state. It is nil unless it was asked for.
	Drift []string `json:"drift,omitempty"`
	// DriftError says why Drift may be incomplete.
	DriftError string `json:"driftError,omitempty"`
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

	// Schedules are systemd calendar expressions to validate.
	Schedules   []string `json:"schedules,omitempty"`
	Sync        bool     `json:"sync,omitempty"`        // measure Facts.SyncTime, which takes up to a second
	PodObstacle bool     `json:"podObstacle,omitempty"` // look for Facts.PodObstacle
	Drift       bool     `json:"drift,omitempty"`       // look for Facts.Drift
}

// EmptyDropIn is the content of a systemd drop-in that masks another of the same name, which would replace a unit's
// ExecStart.
const EmptyDropIn = "# Written by slipway: it hides the drop-in of this name, which would run another program.\n"
