package components

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/templates"
)

// podInterfaces matches the names of the interfaces that the cluster makes. The CNI plugin bridge gives eight digits to
// a pod's veth.
const podInterfaces = "cni0 flannel* kube-ipvs0 veth????????"

// serviceRoute gives a machine routes to the service ranges, if it lacks one.
// Only connect(2) needs them, since kube-proxy's rules reroute each packet. The agent adds them, because ip may be missing.
func (in *Input) serviceRoute(n config.Node) ([]node.Resource, error) {
	facts := in.Facts[n.Name]
	if n.Role == config.LoadBalancer || !facts.Layout.NoServiceRoute && !facts.Layout.OwnServiceRoute {
		return nil, nil
	}
	var routes []string
	for _, services := range in.Cluster.Network.ServiceRanges() {
		device := "lo"             // it never goes down, which would delete the route
		if services.Addr().Is6() { // the kernel rejects all packets on an IPv6 route through lo
			address := n.AddressFor(services.Addr())
			if device = facts.Addresses[address.String()]; !layout.IsPlainPath("/" + device) {
				return nil, fmt.Errorf("no interface with a plain name has the address %s", address)
			}
		}
		routes = append(routes, services.String()+" "+device)
	}
	return service(layout.RouteService, map[string]any{"Program": in.agentCommand(n), "Routes": routes}, nil)
}

// networkManagers makes NetworkManager and systemd-networkd leave the cluster's interfaces, its routes and the virtual
// IP address alone. Sources: NetworkManager.conf(5), systemd.network(5), systemd.link(5) and networkd.conf(5).
func (in *Input) networkManagers(n config.Node) ([]node.Resource, error) {
	var out []node.Resource
	write := func(path, text string) {
		out = append(out, textFile(path, 0o644, []byte("# Written by slipway, for Kubernetes.\n"+text+"\n")))
	}
	l, reloads := in.Facts[n.Name].Layout, map[string]string{}
	if slices.Contains(l.NetworkManagers, layout.NetworkManagerService) {
		reloads[layout.NetworkManagerService] = "systemctl reload " + layout.NetworkManagerService
		write("/etc/NetworkManager/conf.d/zz-slipway.conf", // += adds to the files before it
			"[keyfile]\nunmanaged-devices+=interface-name:"+strings.ReplaceAll(podInterfaces, " ", ";interface-name:"))
	}
	if slices.Contains(l.NetworkManagers, layout.NetworkdService) {
		reloads[layout.NetworkdService] = "networkctl reload"
		// The first file that matches wins, so these come before the owner's catch-all files.
		write("/etc/systemd/network/00-slipway.network", "[Match]\nName="+podInterfaces+"\n\n[Link]\nUnmanaged=yes")
		write("/etc/systemd/network/00-slipway.link", "[Match]\nOriginalName="+podInterfaces+"\n\n[Link]\nMACAddressPolicy=none")
		write("/etc/systemd/networkd.conf.d/50-slipway.conf", "[Network]\nManageForeignRoutes=no\nManageForeignRoutingPolicyRules=no")
	}
	if len(out) == 0 {
		return nil, nil
	}
	unit, err := service("slipway-unmanaged.service", map[string]any{"Reloads": reloads}, ids(out))
	out = append(out, unit...)
	// This file follows the reload, which would otherwise configure the node's own interface anew. networkd reads it
	// when it restarts, and only then would it drop the address.
	holder := slices.ContainsFunc(in.Cluster.LoadBalancers(), func(lb config.Node) bool { return lb.Name == n.Name })
	if file := l.NetworkFiles[in.vipInterface(n)]; holder && strings.HasSuffix(file, ".network") {
		write("/etc/systemd/network/"+path.Base(file)+".d/50-slipway.conf", "[Network]\nKeepConfiguration=yes")
	}
	return out, err
}

// service returns the file of a unit from the template of its name, and the unit.
func service(name string, data map[string]any, restartOn []node.ResourceID) ([]node.Resource, error) {
	text, err := templates.Render(name, data)
	return []node.Resource{
		textFile(layout.Units+"/"+name, 0o644, text), {Unit: &node.Unit{Name: name, RestartOn: restartOn}},
	}, err
}

// netfilterTools gives a machine the nft or iptables that the CNI plugin portmap calls, if it lacks that. Scripts of
// these names run the programs in the image of slipway-network or kube-proxy, with that image's libraries.
// So the bundle does not grow, and no container starts. The programs are in a hard-linked copy of the layer: containerd
// can give the number of the layer's snapshot to another image.
func (in *Input) netfilterTools(n config.Node) ([]node.Resource, error) {
	network, machine := in.Cluster.Network, in.Facts[n.Name].Layout
	name := "kube-proxy" // by default, portmap uses whichever there is
	if network.HasOwnPlugin() {
		name = "slipway-network"
	}
	usesIPTables := network.HasOwnPlugin() && network.Proxy != "nftables"
	var commands [][2]string
	if !usesIPTables && slices.Contains(machine.MissingTools, "nft") {
		commands = append(commands, [2]string{"nft", "/usr/sbin/nft"})
	}
	// After a change to nftables, host ports go on using iptables until the machine boots.
	if (usesIPTables || machine.OwnIPTables) && slices.Contains(machine.MissingTools, "iptables") {
		for _, tool := range []string{"iptables", "ip6tables"} {
			commands = append(commands, [2]string{tool, "/usr/sbin/xtables-nft-multi " + tool})
		}
	}
	if n.Role == config.LoadBalancer || !slices.Contains(in.clusterImages(), name) || len(commands) == 0 {
		return nil, nil
	}
	image := in.Payload.Images[name]
	root := fmt.Sprintf("/opt/cni/slipway-tools-%.12s", strings.TrimPrefix(image.Manifest.Digest, "sha256:"))
	out := []node.Resource{{File: &node.File{Path: root, LayerOf: &node.ImageFile{Ref: image.Ref, Path: "/usr/sbin/nft"}}}}
	for _, c := range commands {
		script, err := templates.Render("netfilter-tool.sh", map[string]any{
			"Name": c[0], "Root": root, "Command": c[1], "Triplet": arch.Triplet(in.Payload.Arch), "Loader": arch.Loader(in.Payload.Arch),
		})
		if err != nil {
			return nil, err
		}
		out = append(out, textFile(in.programs(n)+"/"+c[0], 0o755, script))
	}
	return out, nil
}
