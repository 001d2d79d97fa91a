// Package layout lists the paths, ports and well-known names of a cluster. The paths on a machine are kubeadm's, so
// that runbooks and tools for kubeadm clusters work here too.
package layout

// Of Kubernetes.
const (
	Kubernetes     = "/etc/kubernetes"
	Manifests      = Kubernetes + "/manifests" // of static pods, as POD.yaml
	PKI            = Kubernetes + "/pki"
	EtcdPKI        = PKI + "/etcd"
	EtcdKeys       = Kubernetes + "/etcd"       // the member's own, which its user may read: all of PKI is root's
	AdminConf      = Kubernetes + "/admin.conf" // on control planes, for whoever is root there
	KubeletConf    = Kubernetes + "/kubelet.conf"
	Cloud          = Kubernetes + "/cloud" // on control planes: the logins of the BMCs
	Balancer       = Kubernetes + "/loadbalancer"
	Kubelet        = "/var/lib/kubelet"
	KubeletConfig  = Kubelet + "/config.yaml"
	KubeletPKI     = Kubelet + "/pki"
	Etcd           = "/var/lib/etcd"
	EtcdMember     = Etcd + "/member" // the data, which etcd makes itself
	EtcdWAL        = EtcdMember + "/wal"
	EtcdMark       = EtcdMember + "/slipway-" // and 16 hexadecimal digits: whose data it is
	EtcdStarted    = ".started"               // after the name of a mark: distro/etcd makes this file once the member has a log
	CNIPlugins     = "/opt/cni/bin"
	PodNetworks    = "/etc/cni/net.d"
	Containerd     = "/var/lib/containerd"
	ContainerdConf = "/etc/containerd/config.toml"
	Registries     = "/etc/containerd/certs.d" // HOST/hosts.toml says how a registry is reached
)

// VolumesMark is a file in the directory of local volumes. Without it, the disk is not mounted and no volume is made.
const VolumesMark = ".slipway-volumes"

// Of the machine's owner.
const (
	Programs = "/usr/local/bin"
	Units    = "/etc/systemd/system"
)

// Of Slipway.
const (
	Home     = "/var/lib/slipway"         // what it knows of the machine
	Removed  = "/var/lib/slipway-removed" // what cannot be made again, and was in the way
	Settings = "/etc/slipway"
	Network  = Settings + "/network.json" // on control planes whose pod network is the user's
	// EtcdMarkLink and the digits of an [EtcdMark] is a symbolic link to that mark.
	EtcdMarkLink = Home + "/etcd-mark-"
	Copy         = Home + "/copy" // there on control planes of a restored cluster whose original may still run
)
