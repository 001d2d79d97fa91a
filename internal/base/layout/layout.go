// Package layout lists the paths, ports and well-known names of a cluster. The paths on a machine are kubeadm's, so
// that runbooks and tools for kubeadm clusters work here too.
package layout

// Paths of Kubernetes, etcd and containerd on a node.
const (
	Kubernetes     = "/etc/kubernetes"             // directory of the configuration of Kubernetes
	Manifests      = Kubernetes + "/manifests"     // directory of the static pod manifests, each POD.yaml
	PKI            = Kubernetes + "/pki"           // directory of the cluster's certificates and keys
	EtcdPKI        = PKI + "/etcd"                 // directory of etcd's CA and certificates
	EtcdKeys       = Kubernetes + "/etcd"          // directory of the member's keys that etcd's user can read; PKI is root's
	AdminConf      = Kubernetes + "/admin.conf"    // the administrator's kubeconfig, on control planes
	KubeletConf    = Kubernetes + "/kubelet.conf"  // the kubelet's kubeconfig
	Cloud          = Kubernetes + "/cloud"         // directory of the BMC logins, on control planes
	FlagFiles      = Kubernetes + "/files"         // directory of the operator's files for flags, each PROGRAM/FLAG
	Balancer       = Kubernetes + "/loadbalancer"  // directory of the configuration of HAProxy and keepalived
	Kubelet        = "/var/lib/kubelet"            // the kubelet's data directory
	KubeletConfig  = Kubelet + "/config.yaml"      // the kubelet's configuration file
	KubeletPKI     = Kubelet + "/pki"              // directory of the kubelet's certificates
	Etcd           = "/var/lib/etcd"               // etcd's data directory
	EtcdMember     = Etcd + "/member"              // directory of the member's data, which etcd creates
	EtcdWAL        = EtcdMember + "/wal"           // directory of etcd's write-ahead log
	EtcdMark       = EtcdMember + "/slipway-"      // prefix of the marker file that identifies the member; 16 hex digits follow
	EtcdStarted    = ".started"                    // suffix of a marker's name; distro/etcd creates that file once it has a log
	CNIPlugins     = "/opt/cni/bin"                // directory of the CNI plugin binaries
	PodAddresses   = "/run/cni/networks/slipway"   // directory with a file for each address that a pod has
	PodNetworks    = "/etc/cni/net.d"              // directory of the CNI configuration
	Containerd     = "/var/lib/containerd"         // containerd's data directory
	ContainerdConf = "/etc/containerd/config.toml" // containerd's configuration file
	Registries     = "/etc/containerd/certs.d"     // directory of the registry settings, each HOST/hosts.toml
)

// VolumesMark is the name of a marker file in the directory of local volumes. If it is missing, the disk is taken to be
// unmounted, and no volume is created.
const VolumesMark = ".slipway-volumes"

// System directories that Slipway shares with the machine's owner.
const (
	Programs      = "/usr/local/bin"      // directory of installed binaries
	OptPrograms   = "/opt/bin"            // replaces Programs on a machine whose /usr is read-only
	DataDirectory = "/var/lib"            // default parent of Containerd, Kubelet and Etcd
	PodLogs       = "/var/log/pods"       // directory of the logs of containers
	Units         = "/etc/systemd/system" // directory of systemd units
)

// Slipway's own paths on a node.
const (
	Home     = "/var/lib/slipway"         // directory of Slipway's state on the node
	Removed  = "/var/lib/slipway-removed" // directory for irreplaceable data that Slipway has moved aside
	Settings = "/etc/slipway"             // directory of Slipway's configuration
	Network  = Settings + "/network.json" // network settings, on control planes if the user runs the pod network
	// LocalState is the state directory of a control plane that was made by hand.
	LocalState = Home + "/cluster/state"
	// EtcdMarkLink is the path prefix of a symbolic link to the [EtcdMark] file. The marker's 16 digits follow.
	EtcdMarkLink = Home + "/etcd-mark-"
	// Copy is a marker file on the control planes of a restored cluster whose original may still run.
	Copy = Home + "/copy"
)
