package facts

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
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
		if v, ok := l.(*netlink.Vxlan); ok && v.Port == layout.VXLANPort && (v.FlowBased || v.VxlanId == 1) && !layout.IsPodTunnel(v.Name) {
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

// findNetworkManagers sets l.NetworkManagers and l.NetworkFiles.
func findNetworkManagers(ctx context.Context, m machine.Machine, l *node.Layout) error {
	units := []string{layout.NetworkManagerService, layout.NetworkdService}
	said, err := machine.Output(ctx, nil, append([]string{"systemctl", "show", "--property=ActiveState,UnitFileState"}, units...)...)
	if err != nil {
		return err
	}
	for i, paragraph := range strings.SplitN(said, "\n\n", len(units)) {
		if strings.Contains(paragraph, "ActiveState=activ") || strings.Contains(paragraph, "UnitFileState=enabled") {
			l.NetworkManagers = append(l.NetworkManagers, units[i])
		}
	}
	if !slices.Contains(l.NetworkManagers, layout.NetworkdService) {
		return nil
	}
	interfaces, err := net.Interfaces()
	l.NetworkFiles = map[string]string{}
	for _, i := range interfaces {
		state := "/run/systemd/netif/links/" + strconv.Itoa(i.Index)
		if file := m.Field(state, "NETWORK_FILE="); file != "" && m.Field(state, "ADMIN_STATE=") != "unmanaged" {
			l.NetworkFiles[i.Name] = filepath.Base(file)
		}
	}
	return err
}

// acceptRAKeys returns the parameter accept_ra of each interface that would stop accepting router advertisements when
// the machine forwards IPv6, and of each for which Slipway has already prevented that.
// Source: https://docs.kernel.org/networking/ip-sysctl.html
func acceptRAKeys(m machine.Machine, inv *inventory.Inventory) (keys []string, _ error) {
	const conf = "/proc/sys/net/ipv6/conf/"
	interfaces, err := os.ReadDir(m.Path(conf))
	for _, i := range interfaces {
		name := i.Name()
		if name == "all" || name == "default" || name == "lo" || strings.HasPrefix(name, "veth") || inventory.IsPodLink(name) {
			continue
		}
		key := "net.ipv6.conf." + strings.ReplaceAll(name, ".", "/") + ".accept_ra"
		accepts := m.FirstLine(conf+name+"/accept_ra") == "1" && m.FirstLine(conf+name+"/forwarding") == "0"
		if accepts || inv.Entry(node.KindSysctl.ID(key)) != nil {
			keys = append(keys, key)
		}
	}
	return keys, machine.Ignore(fs.ErrNotExist, err)
}

// Listeners tells which of the TCP ports are listened on here, and by which process.
func Listeners(m machine.Machine, ports []int) (map[int]string, error) {
	out := map[int]string{}
	inodes := map[string]int{} // socket → port
	for _, table := range []string{"tcp", "tcp6"} {
		listening, err := sockets(m, table, "0A") // TCP_LISTEN
		if errors.Is(err, fs.ErrNotExist) {
			continue // no IPv6
		}
		if err != nil {
			return nil, err
		}
		for _, s := range listening {
			if port := localPort(s.local); slices.Contains(ports, port) {
				inodes["socket:["+s.inode+"]"] = port
				out[port] = "another process"
			}
		}
	}
	if len(inodes) == 0 {
		return out, nil
	}
	open, err := filepath.Glob(m.Path("/proc/[0-9]*/fd/*"))
	if err != nil {
		return nil, err
	}
	for _, fd := range open {
		target, err := os.Readlink(fd)
		if err != nil {
			continue // the process has ended since
		}
		if port, ok := inodes[target]; ok {
			comm, _ := os.ReadFile(filepath.Join(filepath.Dir(filepath.Dir(fd)), "comm"))
			pid, err := strconv.Atoi(filepath.Base(filepath.Dir(filepath.Dir(fd))))
			if name := strings.TrimSpace(string(comm)); name != "" && err == nil {
				out[port] = name + " (pid " + strconv.Itoa(pid) + ")"
			}
		}
	}
	return out, nil
}

// localPort is the port of "0100007F:1F90"; 0 where it is none.
func localPort(address string) int {
	_, port, _ := strings.Cut(address, ":")
	b, err := hex.DecodeString(port)
	if err != nil || len(b) != 2 {
		return 0
	}
	return int(binary.BigEndian.Uint16(b))
}

// connected lists those of the servers to which a TCP connection is open here.
func connected(m machine.Machine, servers []netip.AddrPort) ([]netip.AddrPort, error) {
	if len(servers) == 0 {
		return nil, nil
	}
	open := map[string]bool{}
	for _, table := range []string{"tcp", "tcp6"} {
		established, err := sockets(m, table, "01")
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a kernel may lack IPv6
			return nil, err
		}
		for _, s := range established {
			open[s.remote] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(servers), func(s netip.AddrPort) bool {
		var text []byte // as the kernel prints it
		for word := range slices.Chunk(s.Addr().AsSlice(), 4) {
			text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(word))
		}
		return !open[fmt.Sprintf("%s:%04X", text, s.Port())]
	}), nil
}

// socket is a line of the kernel's table. Addresses are as the kernel prints them: 0100007F:1F90.
type socket struct{ local, remote, inode string }

// sockets are those of the table, tcp or tcp6, that are in this state.
func sockets(m machine.Machine, table, state string) (out []socket, err error) {
	// Of this thread: the process's first one may have gone into a namespace of its own to probe.
	b, err := os.ReadFile(m.Path("/proc/thread-self/net/" + table))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(b)) {
		// sl local_address rem_address st tx_queue:rx_queue tr:tm->when retrnsmt uid timeout inode
		if fields := strings.Fields(line); len(fields) >= 10 && fields[3] == state {
			out = append(out, socket{local: fields[1], remote: fields[2], inode: fields[9]})
		}
	}
	return out, nil
}
