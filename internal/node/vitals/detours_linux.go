package vitals

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/net/http/httpproxy"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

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
