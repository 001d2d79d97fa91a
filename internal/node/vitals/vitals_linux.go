// Package vitals collects the machine's report on its own health. It changes nothing, and also works on machines that
// kubeadm made.
package vitals

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/converge"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/stores"
)

// A program counts as hung after requestTimeout. A check is abandoned after checkTimeout.
const (
	requestTimeout = 5 * time.Second
	checkTimeout   = 12 * time.Second
)

var errHung = errors.New("no result")

// Collect runs all health checks of the machine in parallel, for at most 12 seconds. A check that fails or hangs is noted
// in the result and does not affect the others. volumes is the directory of local volumes, or "".
func Collect(ctx context.Context, m machine.Machine, volumes string) node.Vitals {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	v := node.Vitals{Time: time.Now(), PrivateRoot: facts.HasPrivateRoot(m)}
	v.GivenUp = m.Exists(layout.Home+"/"+node.GivenUpManifestsDir) && !m.Exists(layout.EtcdManifest)
	n := &v.Network
	var member etcd.Metrics
	var rules ruleset
	var images []node.Change
	var legacy []string
	for _, finish := range []func() error{
		start(ctx, m, "name", &v.Name, nodeName),
		start(ctx, m, "services", &v.Services, services),
		start(ctx, m, "static pods", &v.StaticPods, staticPods),
		start(ctx, m, "disks and memory", &v.Gauges,
			func(context.Context, machine.Machine) ([]node.Gauge, error) { return gauges(m, volumes) }),
		start(ctx, m, "kernel messages", &v.Kernel, kernelMessages),
		start(ctx, m, "certificates", &v.Certificates, func(ctx context.Context, m machine.Machine) (node.CertificateReport, error) {
			return facts.ReportCertificates(ctx, m, node.CertificateRequest{}), nil
		}),
		start(ctx, m, "changed files", &v.Drift, converge.Drift),
		start(ctx, m, "damaged files", &v.Damaged, stores.FindAll),
		start(ctx, m, "etcd's size and speed", &member, etcdMetrics),
		start(ctx, m, "CNI files", &n.CNI, cniTrouble),
		start(ctx, m, "the way to the API", &n.API, apiTrouble),
		start(ctx, m, "the kubelet's proxy", &n.APIProxy, apiProxy),
		start(ctx, m, "routing rules", &n.PolicyRoutes, policyRoutes),
		start(ctx, m, "kube-proxy", &n.Proxy, proxyTrouble),
		start(ctx, m, "resolver", &n.Resolver, resolverTrouble),
		start(ctx, m, "interfaces", &n.Links, links),
		start(ctx, m, "routes", &n.Routes,
			func(context.Context, machine.Machine) ([]node.Route, error) { return facts.ListRoutes() }),
		start(ctx, m, "firewall", &rules, readRuleset),
		start(ctx, m, "iptables-legacy", &legacy, legacyDrops),
		start(ctx, m, "network settings", &n.Settings, networkSettings),
		start(ctx, m, "images", &images, changedImages),
	} {
		if err := finish(); errors.Is(err, errHung) {
			v.Hung = append(v.Hung, err.Error())
		} else if err != nil {
			v.Unchecked = append(v.Unchecked, err.Error())
		}
	}
	if v.Fsync = member.Fsync; member.Quota > 0 {
		v.Gauges = append(v.Gauges, node.Gauge{Kind: node.EtcdQuota, Used: member.Size, Total: member.Quota})
	}
	if n.Settings != nil {
		n.Settings.SetList("firewall rules for NAT", rules.rewrites)
	}
	v.Drift, n.Firewall = append(v.Drift, images...), append(rules.drops, legacy...)
	n.NoProxyRules, n.NoForwarding = rules.noProxy, m.FirstLine("/proc/sys/net/ipv4/ip_forward") == "0"
	return v
}

// start begins a check. finish waits for it as long as ctx lasts, and only then writes the result.
func start[T any](
	ctx context.Context, m machine.Machine, name string, into *T, look func(context.Context, machine.Machine) (T, error),
) (finish func() error) {
	var found T
	var err error
	ended, end := context.WithCancel(ctx)
	var done atomic.Bool
	go func() {
		defer exit.OnPanic()
		defer end()
		found, err = look(ctx, m)
		done.Store(true)
	}()
	return func() error {
		if <-ended.Done(); !done.Load() {
			return fmt.Errorf("%s: %w within %s", name, errHung, checkTimeout)
		}
		if *into = found; err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		return nil
	}
}

func nodeName(_ context.Context, m machine.Machine) (string, error) {
	inv, err := inventory.Read(m)
	if err == nil && inv.Node != "" {
		return inv.Node, nil
	}
	name, unnamed := os.Hostname()
	return strings.ToLower(name), errors.Join(err, unnamed)
}

func etcdMetrics(ctx context.Context, m machine.Machine) (etcd.Metrics, error) {
	if !m.Exists(layout.Manifests + "/etcd.yaml") {
		return etcd.Metrics{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	return etcd.FetchMetrics(ctx, layout.Loopback(layout.EtcdMetricsPort), new(net.Dialer).DialContext)
}

// AddFacts sets f.PodObstacle, if r asks for it. It takes at most 12 seconds, even if a disk hangs.
func AddFacts(ctx context.Context, m machine.Machine, r node.FactsRequest, f *node.Facts) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if r.PodObstacle {
		if err := start(ctx, m, "the files that pods need", &f.PodObstacle, findPodObstacle)(); err != nil {
			f.PodObstacle = err.Error()
		}
	}
}

// gauges has each file system once, under the first of its paths. A Total is 0 where the kernel has no such limit.
func gauges(m machine.Machine, volumes string) (out []node.Gauge, failed error) {
	out = facts.ReadKernelGauges(m)
	type mount struct {
		device   uint64
		readOnly bool
	}
	seen := map[mount]bool{}
	for _, dir := range []string{"/var", layout.Containerd, layout.Kubelet, layout.Etcd, "/var/log", "/var/log/pods",
		"/var/lib/cni", "/run", cmp.Or(volumes, "/var")} {
		var disk unix.Statfs_t
		var on unix.Stat_t
		if err := cmp.Or(unix.Statfs(m.Path(dir), &disk), unix.Stat(m.Path(dir), &on)); err != nil {
			failed = errors.Join(failed, machine.Ignore(fs.ErrNotExist, fmt.Errorf("%s: %w", dir, err)))
			continue
		}
		if is := (mount{on.Dev, disk.Flags&unix.ST_RDONLY != 0}); !seen[is] {
			seen[is] = true
			used := int64(disk.Blocks-disk.Bfree) * disk.Bsize // as df counts: without what is reserved
			out = append(out,
				node.Gauge{Kind: node.DiskSpace, Path: dir, Used: used, Total: used + int64(disk.Bavail)*disk.Bsize,
					ReadOnly: is.readOnly},
				node.Gauge{Kind: node.Inodes, Path: dir, Used: int64(disk.Files - disk.Ffree), Total: int64(disk.Files)})
		}
	}
	return out, failed
}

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
