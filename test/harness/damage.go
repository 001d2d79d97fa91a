package harness

import "github.com/slipway/slipway/internal/base/layout"

const FaultTools = OwnMember + `export KUBECONFIG=/etc/kubernetes/admin.conf
nft() { crictl exec $(crictl ps -q --name kube-proxy) nft "$@"; }
`

// damageTools defines the shell function zero, which overwrites a file with zeros from an offset on.
const damageTools = `zero() { size=$(stat -Lc %s "$1"); truncate -s "$2" "$1"; truncate -s "$size" "$1"; }
	meta=/var/lib/containerd/io.containerd.metadata.v1.bolt/meta.db
	snapshots=/var/lib/containerd/io.containerd.snapshotter.v1.overlayfs/metadata.db
	`

// Damage runs script on a machine while its kubelet, its containerd and Slipway's own services are stopped.
func (c *Cluster) Damage(machine string, powerCut bool, script string) {
	c.T.Helper()
	const units = " containerd kubelet"
	if powerCut {
		c.Exec(machine, "sh", "-ec", "systemctl disable"+units)
		c.Lab("kill", machine)
		c.Lab("start", machine)
	}
	const (
		stop  = "systemctl stop " + layout.FirewallService + units + "; systemctl stop " + layout.AccessService + " || :\n"
		start = "\nsystemctl enable" + units + "; systemctl start --no-block " + layout.FirewallService + units
	)
	c.Exec(machine, "sh", "-ec", stop+damageTools+script+start)
}
