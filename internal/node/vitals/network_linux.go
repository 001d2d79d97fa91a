package vitals

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/http/httpproxy"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/firewall"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/network"
)

// cniTrouble looks at the configuration that containerd uses: the first by name.
func cniTrouble(_ context.Context, m machine.Machine) (string, error) {
	entries, err := os.ReadDir(m.Path(layout.PodNetworks))
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return !slices.Contains([]string{".conf", ".conflist", ".json"}, filepath.Ext(e.Name()))
	})
	if len(entries) == 0 {
		return "there is no CNI configuration in " + layout.PodNetworks, machine.Ignore(fs.ErrNotExist, err)
	}
	file := layout.PodNetworks + "/" + entries[0].Name()
	trouble, delegate, err := examineCNIConfig(m, file)
	if delegate != "" && trouble == "" {
		trouble, _, err = examineCNIConfig(m, delegate)
	}
	return trouble, err
}

// examineCNIConfig returns why no pod can start with a configuration, or "". delegate is the second configuration that
// Slipway's own plugin names, if it is there.
func examineCNIConfig(m machine.Machine, file string) (trouble, delegate string, _ error) {
	text, err := os.ReadFile(m.Path(file))
	if errors.Is(err, fs.ErrNotExist) {
		return "the CNI configuration " + file + " is missing", "", nil
	}
	if err != nil {
		return "", "", err
	}
	type plugin struct{ Type, DelegateFile string }
	var config struct {
		plugin
		Plugins []plugin
	}
	if err := json.Unmarshal(text, &config); err != nil {
		return "the CNI configuration " + file + " is damaged: " + err.Error(), "", nil
	}
	for _, p := range append(config.Plugins, config.plugin) {
		if p.Type != "" && !m.Exists(layout.CNIPlugins+"/"+p.Type) && !m.Exists("/usr/lib/cni/"+p.Type) { // Debian's own containerd looks there
			return fmt.Sprintf("the CNI configuration %s needs %s/%s, which is missing", file, layout.CNIPlugins,
				p.Type), "", nil
		}
		if why := notExecutable(m, layout.CNIPlugins+"/"+p.Type); p.Type != "" && why != "" {
			return why, "", nil
		}
		delegate = cmp.Or(delegate, p.DelegateFile)
	}
	return "", delegate, nil
}

func apiTrouble(ctx context.Context, m machine.Machine) (string, error) {
	if !m.Exists(layout.KubeletConf) {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	client, err := kube.ConnectWithKubeconfig(m.Path(layout.KubeletConf))
	if err == nil {
		err = client.Typed.Discovery().RESTClient().Get().AbsPath("/api").MaxRetries(1).Do(ctx).Error()
	}
	if err != nil {
		return err.Error(), nil
	}
	return "", nil
}

// proxyTrouble is "" also where no kube-proxy listens: only the API knows whether one should.
func proxyTrouble(ctx context.Context, _ machine.Machine) (string, error) {
	if err := askHealth(ctx, "http://"+layout.Loopback(layout.KubeProxyHealthPort)+"/livez"); err != nil &&
		!errors.Is(err, unix.ECONNREFUSED) {
		return err.Error(), nil
	}
	return "", nil
}

// resolverFile returns the resolv.conf that the kubelet gives to pods, or "" for none.
func resolverFile(m machine.Machine) string {
	return strings.Trim(cmp.Or(m.Field(layout.KubeletConfig, "resolvConf:"), "/etc/resolv.conf"), `"`)
}

// resolverTrouble asks the nameservers that the cluster's DNS forwards to. Any answer of one of them will do.
func resolverTrouble(ctx context.Context, m machine.Machine) (trouble node.ResolverStatus, _ error) {
	file := resolverFile(m)
	if unfit := facts.CheckResolver(m, file); unfit != "" {
		return node.ResolverStatus{Unfit: unfit}, nil
	}
	servers, _ := facts.Nameservers(m, file)
	for _, server := range servers[:min(3, len(servers))] {
		if answersDNS(ctx, server) {
			return node.ResolverStatus{}, nil
		}
		trouble.Silent = "no nameserver of " + file + " answers: " + strings.Join(servers, ", ")
	}
	return trouble, nil
}

func answersDNS(ctx context.Context, server string) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, err := facts.ResolverAt(server).LookupNS(ctx, "localhost.") // every server knows this without asking another
	e, failed := errors.AsType[*net.DNSError](err)
	return !failed || !e.IsTimeout && !strings.Contains(e.Err, server)
}

// links leaves out those of pods, and the one that has the addresses of all Services.
func links(context.Context, machine.Machine) (out []node.Link, err error) {
	all, err := net.Interfaces()
	for _, i := range all {
		if i.Flags&net.FlagLoopback != 0 || isPodLink(i.Name) || i.Name == "kube-ipvs0" {
			continue
		}
		link := node.Link{Name: i.Name, MTU: i.MTU, Down: i.Flags&net.FlagUp == 0}
		addresses, unlisted := i.Addrs()
		for _, a := range addresses {
			if n, ok := a.(*net.IPNet); ok {
				link.Addresses = append(link.Addresses, prefixOf(n))
			}
		}
		out, err = append(out, link), errors.Join(err, unlisted)
	}
	return out, err
}

// apiProxy returns the host and port of the proxy through which the running kubelet reaches the API, or "".
func apiProxy(ctx context.Context, m machine.Machine) (string, error) {
	pid, err := machine.Output(ctx, nil, "systemctl", "show", "--property=MainPID", "--value", "kubelet")
	if err != nil {
		return "", err
	}
	environ, err := os.ReadFile(m.Path("/proc", strings.TrimSpace(pid), "environ"))
	if err != nil || !m.Exists(layout.KubeletConf) {
		return "", machine.Ignore(os.ErrNotExist, err) // the check of services reports a kubelet that does not run
	}
	env := map[string]string{}
	for entry := range strings.SplitSeq(string(environ), "\x00") {
		name, value, _ := strings.Cut(entry, "=")
		env[name] = value
	}
	kubeconfig, err := clientcmd.BuildConfigFromFlags("", m.Path(layout.KubeletConf))
	if err != nil {
		return "", err
	}
	server, err := url.Parse(kubeconfig.Host)
	if err != nil {
		return "", err
	}
	config := httpproxy.Config{
		HTTPSProxy: cmp.Or(env["HTTPS_PROXY"], env["https_proxy"]), NoProxy: cmp.Or(env["NO_PROXY"], env["no_proxy"]),
	}
	proxy, err := config.ProxyFunc()(server)
	if proxy == nil {
		return "", err
	}
	return proxy.Host, nil // without its password
}

// policyRoutes returns the IPv4 routes of the tables that a routing rule puts before the main table.
func policyRoutes(context.Context, machine.Machine) (out []node.PolicyRoute, err error) {
	const most = 1000
	rules, err := netdump.Retry(func() ([]netlink.Rule, error) { return netlink.RuleList(netlink.FAMILY_V4) })
	if err != nil {
		return nil, machine.Ignore(unix.EOPNOTSUPP, err)
	}
	for _, rule := range rulesBeforeMain(rules) {
		routes, err := netdump.Retry(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(netlink.FAMILY_V4, &netlink.Route{Table: rule.Table}, netlink.RT_FILTER_TABLE)
		})
		if err != nil {
			return nil, err
		}
		for _, r := range routes {
			if route, ok := selectRoute(rule, r); ok && len(out) < most {
				out = append(out, route)
			}
		}
	}
	return out, nil
}

// rulesBeforeMain returns the rules that may take a pod's packet before the main table does. rules are in the kernel's
// order. See ip-rule(8).
func rulesBeforeMain(rules []netlink.Rule) (out []netlink.Rule) {
	for _, r := range rules {
		special := r.Mark != 0 || r.OifName != "" || r.IifName != "" && r.IifName != "cni0"
		switch {
		case special && !r.Invert, r.Table == unix.RT_TABLE_UNSPEC, r.Table == unix.RT_TABLE_LOCAL:
		case r.Table != unix.RT_TABLE_MAIN:
			out = append(out, r)
		case r.Src == nil && r.Dst == nil && !r.Invert: // wg-quick adds such a rule, which leaves out only default routes
			return out
		}
	}
	return out
}

// selectRoute returns the part of route for which rule looks its table up. ok is false if there is none.
func selectRoute(rule netlink.Rule, route netlink.Route) (r node.PolicyRoute, ok bool) {
	r = node.PolicyRoute{To: prefixOf(route.Dst), Table: rule.Table, Priority: rule.Priority}
	if !rule.Invert {
		r.From = prefixOf(rule.Src)
		if to := prefixOf(rule.Dst); to.IsValid() && !to.Overlaps(r.To) {
			return r, false
		} else if to.Bits() > r.To.Bits() {
			r.To = to
		}
	}
	return r, r.To.IsValid() && route.Type != unix.RTN_THROW
}

// prefixOf returns the zero Prefix for nil.
func prefixOf(n *net.IPNet) netip.Prefix {
	p, _ := netip.ParsePrefix(n.String())
	return p
}

// ruleset is what matters of nftables, which also holds the rules of today's iptables.
type ruleset struct {
	drops    []string // by others than the cluster
	rewrites []string // rules of others that translate addresses, or turn connection tracking off
	noProxy  bool     // kube-proxy has no rules
}

func readRuleset(_ context.Context, m machine.Machine) (found ruleset, failed error) {
	c, err := nftables.New()
	if err != nil {
		return found, err
	}
	chains, err := c.ListChains()
	if err != nil {
		return found, err
	}
	found.noProxy = m.FirstLine("/proc/net/ip_tables_names") == "" // the old iptables may have them
	var traced []string                                            // these tables drop much, by design
	traced, found.drops, failed = firewall.TraceApplied(m)
	for _, chain := range chains {
		if chain.Table.Family == nftables.TableFamilyIPv4 &&
			(chain.Table.Name == "kube-proxy" || chain.Name == "KUBE-SERVICES") {
			found.noProxy = false
		}
		if network.IsClusterTable(chain.Table.Name) || network.IsClusterChain(chain.Name) ||
			slices.Contains(traced, chain.Table.Name) {
			continue
		}
		where := "nftables table " + chain.Table.Name + ", chain " + chain.Name + ": "
		if chain.Policy != nil && *chain.Policy == nftables.ChainPolicyDrop {
			found.drops = append(found.drops, where+"policy drop")
		}
		rules, err := c.GetRules(chain.Table, chain)
		failed = errors.Join(failed, err)
		for _, r := range rules {
			if words, drops := firewall.DescribeRule(c, r); drops {
				found.drops = append(found.drops, where+strings.Join(words, " "))
			} else if action := rewriteAction(r); action != "" {
				words[len(words)-1] = action
				found.rewrites = append(found.rewrites, where+strings.Join(words, " "))
			}
		}
	}
	return found, failed
}

// rewriteAction returns how r translates addresses or turns connection tracking off, or "" if it does neither.
func rewriteAction(r *nftables.Rule) string {
	for _, e := range r.Exprs {
		switch e := e.(type) {
		case *expr.NAT:
			if e.Type == expr.NATTypeSourceNAT {
				return "snat"
			}
			return "dnat"
		case *expr.Redir:
			return "redirect"
		case *expr.Masq:
			return "masquerade"
		case *expr.Notrack:
			return "notrack"
		case *expr.Target: // of iptables
			if slices.Contains([]string{"SNAT", "DNAT", "REDIRECT", "MASQUERADE", "NOTRACK", "CT"}, e.Name) {
				return e.Name
			}
		}
	}
	return ""
}

// isContainerChain reports whether name is a chain of the cluster, of another pod network or of Docker's isolation.
func isContainerChain(name string) bool {
	return network.IsClusterChain(name) || slices.ContainsFunc([]string{"cali-", "CILIUM_", "DOCKER-ISOLATION"},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// legacyDrops returns the rules and policies of iptables-legacy by which others drop packets. nftables does not show them.
func legacyDrops(ctx context.Context, m machine.Machine) (drops []string, _ error) {
	const save = "iptables-legacy-save"
	if _, err := exec.LookPath(save); err != nil || m.FirstLine("/proc/net/ip_tables_names") == "" {
		return nil, machine.Ignore(exec.ErrNotFound, err)
	}
	text, err := machine.Output(ctx, nil, save)
	for line := range strings.Lines(text) {
		words := strings.Fields(line) // ":FORWARD DROP [0:0]" or "-A FORWARD -j DROP"
		if len(words) > 1 && !isContainerChain(words[1]) && (slices.Contains(words, "DROP") || slices.Contains(words, "REJECT")) {
			drops = append(drops, "iptables-legacy: "+strings.Join(words, " "))
		}
	}
	return drops, err
}
