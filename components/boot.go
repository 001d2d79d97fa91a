package components

import (
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// noSwap turns swap off, and keeps it off over reboots. /etc/fstab is but one of its sources. There are also swap units,
// of the owner's or generated for partitions and compressed memory, and services that call swapon.
// https://www.freedesktop.org/software/systemd/man/latest/systemd.unit.html (drop-ins of a whole type of units)
func (in *Input) noSwap(n config.Node) (out []node.Resource) {
	for _, units := range append([]string{"swap"}, in.Facts[n.Name].SwapServices...) {
		out = append(out, dropIn(units, "# The kubelet does not start with swap on.\n[Unit]\nConditionPathExists=!/\n"))
	}
	return append(out, node.Resource{Swap: &node.Swap{}})
}

// beforeKubelet gives the kubelet what it needs of the machine at each start, whatever has happened during the boot. It is
// no input of the unit, because a kubelet that runs needs no restart for it. The prefix "-+" ignores a failure, which the
// kubelet describes better, and runs the command outside the kubelet's SELinux domain.
func (in *Input) beforeKubelet(n config.Node) node.Resource {
	text := "[Service]\n# Pods that see the machine's mounts do not start without this.\nExecStartPre=-+mount --make-rshared /\n"
	if !in.Cluster.Kubelet.AllowsSwap(n) {
		text += "# A script may have turned swap on.\nExecStartPre=-+swapoff --all\n"
	}
	return dropIn(layout.KubeletService, text)
}

func dropIn(unit, text string) node.Resource {
	return textFile(layout.Units+"/"+unit+".d/50-slipway.conf", 0o644, []byte(text))
}
