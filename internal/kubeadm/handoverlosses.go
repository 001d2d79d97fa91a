package kubeadm

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/kubeadm/effective"
	"github.com/slipway/slipway/internal/node"
)

// refuseHandOver returns an error that lists what would stop working without Slipway's program, units or images, and has
// no place in kubeadm's cluster.
func refuseHandOver(in *components.Input) error {
	c, r := in.Cluster, &reading{index: map[string]int{}}
	if c.LoadBalancer.Kind == config.NodeLocal {
		r.refuse(`give it an endpoint, with load_balancer "vip" or "external"`, "each node has its own balancer, and kubeadm knows one for all")
	}
	if len(c.AddressPools) > 0 {
		r.refuse("remove the address_pool blocks, and install MetalLB with its chart", "Slipway's MetalLB announces addresses")
	}
	if c.Metrics {
		r.refuse("remove the metrics block", "Slipway's pods serve the metrics of the control plane")
	}
	if len(c.Files["etcd"]) > 0 {
		r.refuse(`remove files from component "etcd"`, "etcd has files for flags, and kubeadm mounts none")
	}
	for _, n := range slices.Concat(c.ControlPlanes(), c.Workers()) {
		state, err := in.State(n)
		if err != nil {
			return err
		}
		refuse := func(what, remedy string) { r.add(n.Name, Finding{What: what, Remedy: remedy}) }
		if in.Facts[n.Name].Layout.OptPrograms {
			refuse("/usr is read-only, so it takes no packages", "replace the machine")
		}
		for _, resource := range state.Resources {
			switch m := resource.Mount; {
			case m != nil && m.Source == m.Path:
				refuse("Slipway's units make "+m.Path+" executable", "mount it without noexec")
			case m != nil:
				refuse("Slipway's units mount its data directory", "replace the node with one that has no data_directory, and its disk at /var/lib")
			case resource.Firewall != nil && resource.Firewall.Tool != node.RestrictTable && !resource.Firewall.Unmanaged:
				refuse("Slipway's service keeps its firewall open", "write firewall { manage = false }, and open the ports that plan lists")
			}
		}
	}
	if len(r.findings) == 0 {
		return nil
	}
	var lines []string
	for _, f := range r.findings {
		lines = append(lines, f.String())
	}
	return exit.New(exit.Input, "kubeadm cannot run the cluster as it is:\n- "+strings.Join(lines, "\n- "), "change that, and run `slipway apply` first")
}

// describeHandOver returns YAML comments on what the operator must supply, and on what the cluster loses.
func describeHandOver(in *components.Input, now time.Time) (text []byte) {
	c := in.Cluster
	heading := func(line string) { text = fmt.Appendf(text, "#\n# %s\n", line) }
	item := func(applies bool, format string, args ...any) {
		if applies {
			text = fmt.Appendf(text, "# - %s\n", sanitize.Line(fmt.Sprintf(format, args...)))
		}
	}
	onMachines := func(has func(node.Facts) bool, what string) {
		var names []string
		for _, n := range c.Nodes {
			if has(in.Facts[n.Name]) {
				names = append(names, n.Name)
			}
		}
		item(len(names) > 0, "%s, on %s", what, strings.Join(names, ", "))
	}
	text = fmt.Appendf(nil, "# kubeadm's configuration of the cluster %q. docs/manual/to-kubeadm.md has the steps.\n", c.Name)

	heading("You must supply:")
	item(true, "the packages of kubeadm, kubelet and kubectl %s, and of containerd 2 with runc", c.Kubernetes)
	item(true, "the images that `kubeadm config images list --config %s` lists", layout.KubeadmConfig)
	item(c.Network.HasOwnPlugin(), "a pod network: flannel, with this net-conf.json: %s", flannelConfig(c.Network))
	item(len(in.Payload.Added) > 0, "a registry with the images that you have added to the bundle")
	item(c.LoadBalancer.Kind == config.VIP, "an image with HAProxy, keepalived and bash, for updates and new machines. The balancers keep running, and are yours")
	item(c.Proxy.HTTP+c.Proxy.HTTPS != "", "a drop-in for containerd.service with the variables of your proxy")
	onMachines(func(f node.Facts) bool { return f.Layout.NoServiceRoute || f.Layout.OwnServiceRoute }, "a default route, or one to the range of Services")
	onMachines(func(f node.Facts) bool { return len(f.Layout.MissingTools) > 0 }, "the packages of iptables and nftables")
	onMachines(func(f node.Facts) bool { return f.Security.RuntimeDomain != "" }, "SELinux in permissive mode, as kubeadm asks")

	heading("The cluster loses:")
	denied := in.Certs.Access.Denied(now)
	item(len(denied) > 0, "its revocations, so certificates with these names work again: %s", strings.Join(denied, ", "))
	item(len(in.Certs.Access.Accepted()) > 0, "the kubeconfigs of people. `kubeadm kubeconfig user` makes new ones, which cannot be revoked")
	item(true, "the renewal of the control plane's certificates. Run `kubeadm upgrade` or `kubeadm certs renew` within a year")
	item(c.Backup != nil, "its scheduled backups")
	item(c.Firewall.Restrict == config.Restricted, "the table that closes its pods, etcd and the kubelets to other machines")
	item(c.Network.HasOwnPlugin() && c.Network.EnforcesPolicies(), "the enforcement of NetworkPolicies")
	item(len(c.Network.RoutedRanges()) > 0, "the pods' own addresses in connections to %s: flannel translates them", config.CommaList(c.Network.RoutedRanges()))
	item(c.Network.HasOwnPlugin() && c.Network.MTU != 0, "the pods' MTU of %d: flannel detects one", c.Network.MTU)
	item(!c.Volumes.Disabled, "the provisioner of local volumes. Those that exist keep working")
	item(!c.NoMetricsServer, "metrics-server")
	item(!c.NoCoreDNS, "what the ConfigMap coredns-custom adds to CoreDNS")
	item(c.Cloud == config.OwnCloud, "the cloud controller, which moves pods away from dead machines")
	item(true, "the check of the kubelets' serving certificates, and the admission policies that confine workers and tenants")
	item(true, "the check that etcd has its data before it starts, and the control plane's priority on busy machines")
	return text
}

// flannelConfig returns the net-conf.json with which upstream's flannel continues Slipway's network.
// https://github.com/flannel-io/flannel/blob/v0.28.11/Documentation/configuration.md
func flannelConfig(n config.Network) string {
	fields := map[string]any{"EnableIPv4": false, "EnableNFTables": n.Proxy == "nftables", "Backend": map[string]any{"Type": n.Backend}}
	for _, pods := range n.PodRanges() {
		if pods.Addr().Is4() {
			fields["EnableIPv4"], fields["Network"] = true, pods.String()
		} else {
			fields["EnableIPv6"], fields["IPv6Network"] = true, pods.String()
		}
	}
	return effective.Format(fields)
}
