package layout

import "strings"

// The programs of the control plane. Each is also the name of its static pod.
const (
	APIServer         = "kube-apiserver"
	ControllerManager = "kube-controller-manager"
	Scheduler         = "kube-scheduler"
)

// The systemd units of a node.
const (
	RenewUnit             = "slipway-renew" // without .service and .timer
	KubeletService        = "kubelet.service"
	ContainerdService     = "containerd.service"
	RouteService          = "slipway-route.service"    // adds the route to the service range on boot
	AccessService         = "slipway-access.service"   // enforces grants and revocations on a control plane
	FirewallService       = "slipway-firewall.service" // keeps the firewall rules in place, and admits machines that join
	NetworkManagerService = "NetworkManager.service"
	NetworkdService       = "systemd-networkd.service"
	// BackupUnit and VerifyUnit each name a service and its timer, without the suffix.
	BackupUnit = "slipway-backup"
	VerifyUnit = "slipway-verify"
)

// Slipway's objects in the namespace kube-system.
const (
	// OperationLease is the Lease that is held while the cluster is changed: by an operator, or by a control plane
	// that joins or leaves. distro/kube/cloud has a copy of the name, which a test compares.
	OperationLease = "slipway-join"
	// DeclarationConfigMap holds the cluster file, for machines that join by themselves.
	DeclarationConfigMap = "slipway"
	// RecordConfigMap holds the record of what was applied.
	RecordConfigMap = "slipway-record"
	// GateConfigMap holds how many pods the workloads had before a batch of nodes, until they have them again.
	GateConfigMap = "slipway-gate"
	// CertificatesSecret holds the encrypted certificate authorities for two hours, for control planes that join.
	CertificatesSecret = "slipway-certs"
)

// Labels and annotations of Nodes.
const (
	// RoleLabelPrefix is followed by the node's role.
	RoleLabelPrefix = "node-role.kubernetes.io/"
	// ControlPlaneRole is the key of the label and of the taint that mark a control plane.
	ControlPlaneRole = RoleLabelPrefix + "control-plane"
	// OwnedAnnotation lists what Slipway has set on a Node, such as labels and taints.
	OwnedAnnotation = "slipway.dev/owned"
)

// Names that belong to local volumes.
const (
	// LocalProvisioner is the provisioner in the StorageClass.
	LocalProvisioner = "slipway.dev/local"
	// VolumeHelperPolicy is the admission policy that restricts the provisioner's helper pods.
	VolumeHelperPolicy = "slipway-volume-helper"
)

// IsOwnNamespace reports whether Slipway's own pods run in the namespace of this name.
func IsOwnNamespace(name string) bool {
	return name == "kube-system" || strings.HasPrefix(name, "slipway-")
}
