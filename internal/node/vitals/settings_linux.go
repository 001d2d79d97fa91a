package vitals

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// networkSysctls returns the kernel parameters that can stop traffic, as paths below /proc/sys/net. It leaves out those
// whose default depends on the machine's memory.
func networkSysctls(links []netlink.Link) []string {
	names := strings.Fields(`core/somaxconn ipv4/ip_local_port_range ipv4/ip_local_reserved_ports ipv4/ip_default_ttl
		ipv4/ip_no_pmtu_disc ipv4/icmp_echo_ignore_all ipv6/conf/all/disable_ipv6 netfilter/nf_conntrack_udp_timeout
		netfilter/nf_conntrack_tcp_timeout_established netfilter/nf_conntrack_tcp_loose`)
	interfaces := []string{"all", "default"}
	for _, l := range links {
		interfaces = append(interfaces, l.Attrs().Name)
	}
	for _, i := range interfaces {
		for _, name := range []string{"forwarding", "rp_filter", "arp_ignore", "arp_filter", "proxy_arp"} {
			names = append(names, "ipv4/conf/"+i+"/"+name)
		}
	}
	return names
}

// networkSettings reads the settings of the machine's network that Slipway does not manage.
func networkSettings(_ context.Context, m machine.Machine) (node.Settings, error) {
	s := node.Settings{}
	all, failed := netdump.Retry(netlink.LinkList)
	links := slices.DeleteFunc(slices.Clone(all), func(l netlink.Link) bool { return isPodLink(l.Attrs().Name) })
	for _, name := range networkSysctls(links) {
		if path := "/proc/sys/net/" + name; m.Exists(path) {
			s["sysctl net."+strings.ReplaceAll(name, "/", ".")] = strings.Join(strings.Fields(m.FirstLine(path)), " ")
		}
	}
	var detached, shapers, static []string
	for _, l := range all {
		if a := l.Attrs(); isPodLink(a.Name) && (a.MasterIndex == 0 || a.Flags&net.FlagUp == 0) {
			detached = append(detached, a.Name)
		}
	}
	for _, l := range links {
		qdiscs, err := netdump.Retry(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(l) })
		failed = errors.Join(failed, err)
		for _, q := range qdiscs {
			if !slices.Contains([]string{"noqueue", "mq", "fq", "fq_codel", "pfifo_fast"}, q.Type()) {
				shapers = append(shapers, q.Type()+" on "+l.Attrs().Name)
			}
		}
		if l.Type() == "vxlan" { // overlays have static entries by design
			continue
		}
		neighbours, err := netdump.Retry(func() ([]netlink.Neigh, error) {
			return netlink.NeighList(l.Attrs().Index, netlink.FAMILY_V4)
		})
		failed = errors.Join(failed, err)
		for _, n := range neighbours {
			if n.State&netlink.NUD_PERMANENT != 0 {
				static = append(static, fmt.Sprint(n.IP, " at ", n.HardwareAddr))
			}
		}
	}
	s.SetList("interfaces of pods that are down or in no bridge", detached)
	s.SetList("traffic control (tc qdisc)", shapers)
	s.SetList("permanent ARP entries (ip neigh)", static)
	return s, failed
}

func isPodLink(name string) bool { return strings.HasPrefix(name, "veth") }

// unitSettings reads the drop-ins of a systemd service.
func unitSettings(ctx context.Context, m machine.Machine, name string) (node.Settings, error) {
	paths, failed := machine.Output(ctx, nil, "systemctl", "show", "--property=DropInPaths", "--value", name)
	var lines []string
	for path := range strings.FieldsSeq(paths) {
		text, err := os.ReadFile(m.Path(path))
		failed = errors.Join(failed, machine.Ignore(os.ErrNotExist, err))
		for _, d := range directives(string(text)) {
			lines = append(lines, d+" in "+path)
		}
	}
	s := node.Settings{}
	s.SetList("systemd drop-ins of "+name, lines)
	return s, failed
}

// directive matches a resource limit with its value, or the name of any other directive.
var directive = regexp.MustCompile(`^(?:((?:Limit|Memory|CPU|Tasks)[A-Za-z]*=[\w:%.]+)$|([A-Za-z]+)\s*=)`)

// directives returns the directives of a unit file. Only resource limits have their values, since others may be secret.
func directives(unit string) (out []string) {
	continued := false
	for line := range strings.Lines(unit) {
		if line = strings.TrimSpace(line); strings.HasPrefix(line, "#") || strings.HasPrefix(line, ";") {
			continue
		}
		if found := directive.FindStringSubmatch(line); found != nil && !continued {
			out = append(out, found[1]+found[2])
		}
		continued = strings.HasSuffix(line, `\`)
	}
	return out
}
