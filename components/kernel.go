package components

import (
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// kernel is what the kernel must offer before anything else: modules, parameters, no swap.
func (in *Input) kernel(n config.Node) ([]node.Resource, error) {
	var out []node.Resource
	for _, m := range in.modules(n) {
		out = append(out, node.Resource{Module: &node.Module{Name: m}})
	}
	for _, s := range in.sysctls(n) {
		out = append(out, node.Resource{Sysctl: &s})
	}
	if in.Cluster.Kubelet.AllowsSwap(n) {
		return out, nil
	}
	// The kubelet refuses to start with swap on, unless told what pods may do with it: their memory limits would not hold.
	return append(out, noSwapOnBoot(), node.Resource{Swap: &node.Swap{}}), nil
}

// noSwapOnBoot keeps systemd from turning swap on, whatever asks for it: /etc/fstab is but one of several, beside units of
// the owner's, partitions that are found by their type, and compressed memory. After a reboot, the kubelet would not start.
// https://www.freedesktop.org/software/systemd/man/latest/systemd.unit.html (drop-ins of a whole type of units)
func noSwapOnBoot() node.Resource {
	return textFile(layout.Units+"/swap.d/50-slipway.conf", 0o644,
		[]byte("# The kubelet does not start with swap on.\n[Unit]\nConditionPathExists=!/\n"))
}

// noOverrides hides drop-ins, such as kubeadm's, that would make the unit run something else than Slipway's file says. Others,
// such as of a proxy, stay: they are the owner's.
func (in *Input) noOverrides(n config.Node, unit string) []node.Resource {
	var out []node.Resource
	for _, name := range in.Facts[n.Name].Overrides[unit] {
		out = append(out, textFile(layout.Units+"/"+unit+".d/"+name, 0o644, []byte(node.EmptyDropIn)))
	}
	return out
}

func (in *Input) modules(n config.Node) []string {
	if n.Role == config.LoadBalancer {
		return []string{"overlay"}
	}
	// nf_conntrack brings the parameters below. It would be loaded later by kube-proxy's rules, and the next apply
	// would then find parameters that this one could not set.
	modules := []string{"overlay", "br_netfilter", "nf_conntrack"}
	if in.Cluster.Network.Backend == "vxlan" {
		modules = append(modules, "vxlan")
	}
	if in.Cluster.Network.Proxy == "ipvs" {
		// Services' addresses are on a dummy device. Preflight looks for these by the same names.
		modules = append(modules, "ip_vs", "ip_vs_rr", "ip_vs_wrr", "ip_vs_sh", "dummy")
	}
	return modules
}
