package facts

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// answerTimeout is how long a nameserver or the endpoint may take to answer.
const answerTimeout = 3 * time.Second

// GatherReach finds the servers that the machine depends on, and resolves their names and the endpoint's. A server
// whose name does not resolve is left out.
func GatherReach(ctx context.Context, m machine.Machine, ask node.ReachRequest) (node.Reach, error) {
	gateways, err := listGateways(ask.Ranges)
	if err != nil {
		return node.Reach{}, fmt.Errorf("list routes: %w", err)
	}
	s := newSettings(m, ask.Files)
	servers := slices.Concat(s.servers(), gateways, sshClient(m, os.Getpid()), ask.Servers)
	addresses := make([][]netip.Addr, len(servers))
	var reach node.Reach
	var all sync.WaitGroup
	for i, server := range servers {
		all.Go(func() {
			defer exit.OnPanic()
			ctx, cancel := context.WithTimeout(ctx, answerTimeout)
			defer cancel()
			addresses[i] = s.lookUp(ctx, server.Host).Addresses
		})
	}
	if ask.Endpoint != "" {
		reach.Endpoint, err = s.examineEndpoint(ctx, ask.Endpoint)
	}
	all.Wait()
	for i, server := range servers {
		for _, server.Address = range addresses[i] {
			reach.Servers = append(reach.Servers, server)
		}
	}
	return reach, err
}

// settings reads the machine's files as they are after an apply.
type settings struct {
	m          machine.Machine
	declared   map[string][]byte // by path
	resolvConf string            // the one that pods get
}

func newSettings(m machine.Machine, declared map[string][]byte) settings {
	var f node.Facts
	if declared[node.ResolvConf] == nil {
		resolver(m, &f)
	}
	return settings{m: m, declared: declared, resolvConf: cmp.Or(f.ResolvConf, node.ResolvConf)}
}

// read returns nil for a file that cannot be read.
func (s settings) read(path string) []byte {
	if text, ok := s.declared[path]; ok {
		return text
	}
	text, _ := os.ReadFile(s.m.Path(path))
	return text
}

var nameserverLine = regexp.MustCompile(`(?m)^[ \t]*nameserver[ \t]+(\S+)`)

// serverSettings says where programs keep their servers. The group of a pattern has hosts, separated by spaces.
var serverSettings = [...]struct {
	kind    node.ServerKind
	pattern *regexp.Regexp
	paths   string // patterns, separated by spaces
}{
	{node.Nameserver, nameserverLine,
		"/etc/resolv.conf " + systemdResolvConf + " /run/NetworkManager/no-stub-resolv.conf /run/dnsmasq/resolv.conf"},
	// systemd-resolved leaves the servers of single domains out of its resolv.conf.
	{node.Nameserver, regexp.MustCompile(`(?m)^(?:DNS|SERVERS)=(.*)`),
		"/run/systemd/netif/state /run/systemd/resolve/netif/* /etc/systemd/resolved.conf /etc/systemd/resolved.conf.d/*.conf"},
	{node.Nameserver, regexp.MustCompile(`(?m)^server=(?:/.*/)?(\S+)`), "/etc/dnsmasq.conf /etc/dnsmasq.d/*"},
	{node.Nameserver, regexp.MustCompile(`(?m)^[ \t]*forward-addr:[ \t]*(\S+)`), "/etc/unbound/unbound.conf /etc/unbound/*.d/*.conf"},
	{node.TimeServer, regexp.MustCompile(`(?m)^[ \t]*(?:server|peer)[ \t]+(\S+)`),
		"/etc/chrony.conf /etc/chrony/chrony.conf /etc/chrony/*.d/* /run/chrony-dhcp/* /etc/ntp.conf /etc/ntpsec/ntp.conf"},
	{node.TimeServer, regexp.MustCompile(`(?m)^NTP=(.*)`),
		"/run/systemd/netif/state /etc/systemd/timesyncd.conf /etc/systemd/timesyncd.conf.d/*.conf /run/systemd/timesyncd.conf.d/*.conf"},
	{node.FileServer, regexp.MustCompile(`(?m)^[ \t]*([^#\s/]+):/\S*[ \t]+\S+[ \t]+(?:nfs|glusterfs)`), "/etc/fstab"},
	{node.FileServer, regexp.MustCompile(`(?m)^[ \t]*//([^\s/]+)/`), "/etc/fstab"},
	{node.HTTPProxy, regexp.MustCompile(`(?im)^[^#/\n]*(?:https?_proxy=|https?::proxy\s+|^proxy=)["']?\w+://(?:[^@/\s]*@)?([\w.:\[\]-]+)`),
		"/etc/environment /etc/apt/apt.conf /etc/apt/apt.conf.d/* /etc/dnf/dnf.conf /etc/systemd/system.conf /etc/systemd/system.conf.d/*.conf"},
}

// servers returns those that the machine's settings name.
func (s settings) servers() (out []node.Server) {
	for _, setting := range serverSettings {
		for _, path := range s.expand(setting.paths) {
			for _, match := range setting.pattern.FindAllSubmatch(s.read(path), -1) {
				for word := range strings.FieldsSeq(string(match[1])) {
					out = append(out, node.Server{Kind: setting.kind, Host: hostOf(word), Source: path})
				}
			}
		}
	}
	return out
}

// expand returns the paths that the patterns stand for.
func (s settings) expand(patterns string) (paths []string) {
	for pattern := range strings.FieldsSeq(patterns) {
		if !strings.Contains(pattern, "*") {
			paths = append(paths, pattern)
			continue
		}
		found, _ := filepath.Glob(s.m.Path(pattern)) // no pattern here is malformed
		for _, path := range found {
			paths = append(paths, strings.TrimPrefix(path, s.m.Root))
		}
	}
	return paths
}

// hostOf strips a server of its port, interface and certificate name, as in "[fd00::1]:853%eth0#dns" or "10.0.0.1@853".
func hostOf(word string) string {
	if end := strings.IndexAny(word, "%#@"); end >= 0 {
		word = word[:end]
	}
	if host, _, err := net.SplitHostPort(word); err == nil {
		return host
	}
	return strings.Trim(word, "[]")
}

// listGateways returns the next hops of the routes that do not lead into the cluster's ranges.
func listGateways(ranges []netip.Prefix) (out []node.Server, _ error) {
	routes, err := netdump.Routes(netlink.FAMILY_ALL)
	for _, r := range routes {
		to, _ := netip.ParsePrefix(r.Dst.String())
		if slices.ContainsFunc(ranges, func(p netip.Prefix) bool { return p.Overlaps(to) && p.Bits() <= to.Bits() }) {
			continue
		}
		for _, hop := range append(r.MultiPath, &netlink.NexthopInfo{Gw: r.Gw}) {
			gateway := node.Server{Kind: node.Gateway, Host: hop.Gw.String(), Source: "ip route"}
			if hop.Gw != nil && !slices.Contains(out, gateway) {
				out = append(out, gateway)
			}
		}
	}
	return out, err
}

// sshClient returns the client of the SSH session in which the process pid runs, if there is one. sudo clears the
// environment, so it also looks at the process's ancestors.
func sshClient(m machine.Machine, pid int) []node.Server {
	for pid > 1 {
		dir := "/proc/" + strconv.Itoa(pid)
		environ, _ := os.ReadFile(m.Path(dir, "environ")) // the process may have ended
		for pair := range strings.SplitSeq(string(environ), "\x00") {
			if connection, ok := strings.CutPrefix(pair, "SSH_CONNECTION="); ok {
				client, _, _ := strings.Cut(connection, " ")
				return []node.Server{{Kind: node.SSHClient, Host: hostOf(client), Source: "this session"}}
			}
		}
		pid = int(number(m.Field(dir+"/status", "PPid:")))
	}
	return nil
}

// lookUp resolves host as a Go program in a pod of the host's network does. Such a pod does not ask systemd-resolved,
// which knows more names than the nameservers behind it.
func (s settings) lookUp(ctx context.Context, host string) node.Lookup {
	if a, err := netip.ParseAddr(host); err == nil {
		return node.Lookup{Addresses: []netip.Addr{a.Unmap()}}
	}
	if addresses := node.LookUpHost(s.read(node.HostsFile), host); len(addresses) > 0 {
		return node.Lookup{Source: node.HostsFile, Addresses: addresses}
	}
	found := node.Lookup{Source: s.resolvConf, Error: "there is no nameserver"}
	lines := nameserverLine.FindAllSubmatch(s.read(s.resolvConf), 3) // resolvers ignore further ones
	for _, line := range lines {
		addresses, err := askNameserver(ctx, string(line[1]), host)
		if err == nil {
			return node.Lookup{Source: s.resolvConf, Addresses: addresses}
		}
		if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
			found.Error = fmt.Sprintf("the nameserver %s does not know it", line[1])
			break
		}
		found.Error = fmt.Sprintf("the nameserver %s gives no answer", line[1])
	}
	return found
}

func askNameserver(ctx context.Context, server, name string) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	addresses, err := ResolverAt(server).LookupNetIP(ctx, "ip", name)
	for i, a := range addresses {
		addresses[i] = a.Unmap()
	}
	return addresses, err
}

// ResolverAt returns a resolver that asks only the nameserver with that address.
func ResolverAt(server string) *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, protocol, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, protocol, net.JoinHostPort(server, "53"))
	}}
}

// examineEndpoint resolves NAME:PORT, and tries its addresses.
func (s settings) examineEndpoint(ctx context.Context, endpoint string) (*node.Lookup, error) {
	name, port, err := net.SplitHostPort(endpoint)
	if err != nil {
		return nil, err
	}
	found := s.lookUp(ctx, name)
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	for _, a := range found.Addresses {
		if _, err := routeTo(a.AsSlice()); err != nil {
			found.Unrouted = append(found.Unrouted, a)
		} else if conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(a.String(), port)); err == nil {
			found.Accepts = true
			_ = conn.Close() // the server may have hung up first
		}
	}
	found.CloudInit = bytes.Contains(s.read(node.HostsFile), []byte("manage_etc_hosts"))
	found.Changed, found.StalePods = s.usesOtherEndpoint(endpoint), s.hasStalePods(name)
	return &found, nil
}

// usesOtherEndpoint looks at the kubeconfig that the kubelet has written for kube-proxy.
func (s settings) usesOtherEndpoint(endpoint string) bool {
	paths := s.expand(layout.Kubelet + "/pods/*/volumes/kubernetes.io~configmap/*/kubeconfig.conf")
	return len(paths) > 0 && !slices.ContainsFunc(paths, func(path string) bool {
		return bytes.Contains(s.read(path), []byte("https://"+endpoint+"\n"))
	})
}

// hasStalePods compares the hosts file with the copies that the kubelet makes when it starts a container.
func (s settings) hasStalePods(name string) bool {
	const pods = layout.Kubelet + "/pods/*/containers/"
	now := node.LookUpHost(s.read(node.HostsFile), name)
	return slices.ContainsFunc(s.expand(pods+"kube-proxy "+pods+"slipway-network"), func(container string) bool {
		copied := s.read(filepath.Join(container, "../../etc-hosts"))
		return len(copied) > 0 && !slices.Equal(node.LookUpHost(copied, name), now)
	})
}
