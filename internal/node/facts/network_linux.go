package facts

import (
	"bufio"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// gatherNetwork fills in addresses, MTUs, and which of the routes there is no way to.
func gatherNetwork(f *node.Facts, routes []string) error {
	links, err := netdump.Links()
	if err != nil {
		return fmt.Errorf("list network interfaces: %w", err)
	}
	f.Addresses, f.MTU, f.Unreachable = map[string]string{}, map[string]int{}, map[string]string{}
	names := map[int]string{}
	for _, l := range links {
		f.MTU[l.Attrs().Name] = l.Attrs().MTU
		names[l.Attrs().Index] = l.Attrs().Name
		// Interfaces share a port only if they have different IDs, and none takes its ID from each packet.
		if v, ok := l.(*netlink.Vxlan); ok && v.Port == layout.VXLANPort && (v.FlowBased || v.VxlanId == 1) && !layout.IsFlannelTunnel(v.Name) {
			f.RivalTunnels = append(f.RivalTunnels, v.Name)
		}
	}
	addrs, err := netdump.Addresses(nil, netlink.FAMILY_ALL)
	if err != nil {
		return fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range addrs {
		f.Addresses[a.IP.String()] = names[a.LinkIndex]
	}
	f.Routers = map[string]string{}
	for _, to := range routes {
		ip := net.ParseIP(to)
		if ip == nil {
			f.Unreachable[to] = "not an address"
			continue
		}
		if router, err := routeTo(ip); err != nil {
			f.Unreachable[to] = err.Error()
		} else if router != "" {
			f.Routers[to] = router
		}
	}
	return nil
}

// routeTo asks the kernel, sending nothing. The router is "" for an address on a link of the machine.
func routeTo(ip net.IP) (router string, err error) {
	found, err := netlink.RouteGet(ip)
	if err != nil {
		return "", err
	}
	for _, r := range found {
		switch r.Type {
		case unix.RTN_UNREACHABLE, unix.RTN_BLACKHOLE, unix.RTN_PROHIBIT:
			return "", fmt.Errorf("the route to it is of type %d, which drops packets", r.Type)
		}
		if r.Gw != nil && !r.Gw.Equal(ip) {
			router = r.Gw.String()
		} else if via, ok := r.Via.(*netlink.Via); ok {
			router = via.Addr.String()
		}
	}
	return router, nil
}

// systemdResolvConf lists the real nameservers behind systemd-resolved's stub.
const systemdResolvConf = "/run/systemd/resolve/resolv.conf"

// resolver finds the file that pods are to resolve by: not one that names a nameserver on loopback,
// which in a pod is the pod itself.
func resolver(m machine.Machine, f *node.Facts) {
	for _, path := range []string{"/etc/resolv.conf", systemdResolvConf} {
		servers, ok := Nameservers(m, path)
		if !ok {
			continue
		}
		f.ResolvConf, f.Resolvers = path, nil
		for _, s := range servers {
			if a, err := netip.ParseAddr(s); err == nil && !a.IsLoopback() {
				f.Resolvers = append(f.Resolvers, s)
			}
		}
		if len(f.Resolvers) > 0 || len(servers) == 0 {
			return
		}
	}
}

// Nameservers returns the nameservers in the resolv.conf file at path. ok is false if the file cannot be opened.
func Nameservers(m machine.Machine, path string) (servers []string, ok bool) {
	r, err := os.Open(m.Path(path))
	if err != nil {
		return nil, false
	}
	defer r.Close()
	lines := bufio.NewScanner(r)
	for lines.Scan() {
		if fields := strings.Fields(lines.Text()); len(fields) > 1 && fields[0] == "nameserver" {
			servers = append(servers, fields[1])
		}
	}
	return servers, true
}

// ListRoutes returns the routes of the main table, without the link-local ones of IPv6.
func ListRoutes() (out []node.Route, err error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	names := map[int]string{}
	for _, i := range interfaces {
		names[i.Index] = i.Name
	}
	all, err := netdump.Routes(netlink.FAMILY_ALL)
	for _, r := range all {
		if to, err := netip.ParsePrefix(r.Dst.String()); err == nil && (to.Addr().Is4() || !to.Addr().IsLinkLocalUnicast()) {
			drops := slices.Contains([]int{unix.RTN_BLACKHOLE, unix.RTN_UNREACHABLE, unix.RTN_PROHIBIT}, r.Type)
			out = append(out, node.Route{To: to, Link: names[r.LinkIndex], Drops: drops})
		}
	}
	return out, err
}

// CheckResolver returns why the cluster's DNS cannot forward to the nameservers in a resolv.conf file, or "".
func CheckResolver(m machine.Machine, file string) string {
	servers, there := Nameservers(m, file)
	if !there && file != "" {
		return file + " is missing"
	}
	for _, server := range servers[:min(3, len(servers))] {
		if net.ParseIP(server).IsLoopback() {
			return file + " names the nameserver " + server + ", which in a pod is the pod itself"
		}
	}
	return ""
}
