package preflight

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// wantProblem wants one problem with these words in its text or its remedy, or none if words is "".
func wantProblem(t *testing.T, name string, found []check.Problem, words string, warning bool) {
	t.Helper()
	switch {
	case words == "" && len(found) == 0:
	case words == "":
		t.Errorf("%s: got %+v, want no problem", name, found)
	case len(found) != 1 || !strings.Contains(found[0].What+"; "+found[0].Remedy, words) || found[0].Warning != warning:
		t.Errorf("%s: got %+v, want one problem with %q, warning: %t", name, found, words, warning)
	}
}

// standing is what a machine is to its cluster.
type standing int

const (
	founder standing = iota
	secondAttempt
	newcomer
	member
)

func (s standing) set(m *Machine) {
	m.NewCluster = s == founder || s == secondAttempt
	if s == secondAttempt || s == member {
		m.Facts.Cluster = ours
	}
}

func clusterWithRanges() *config.Cluster {
	c := cluster()
	c.Network = config.DefaultNetwork(4)
	c.Network.SecondaryServices = config.DefaultNetwork(6).Services
	pool := config.AddressRange{First: netip.MustParseAddr("10.0.0.200"), Last: netip.MustParseAddr("10.0.0.254")}
	c.AddressPools = []config.AddressPool{{Name: "public", Ranges: []config.AddressRange{pool}}}
	return c
}

func TestServersInsideTheRanges(t *testing.T) {
	const file, declared = "/etc/resolv.conf", ""
	for name, c := range map[string]struct {
		standing          standing
		kind              node.ServerKind
		addresses, source string
		want              string
		warning           bool
	}{
		"outside": {founder, node.Nameserver, "10.97.0.1", file, "", false},
		"among the Services": {founder, node.Nameserver, "10.96.5.5 10.96.5.5", file,
			"the nameserver 10.96.5.5 (from /etc/resolv.conf) is inside the range of services, 10.96.0.0/16; give the cluster another range: services", false},
		"the second family":                 {founder, node.TimeServer, "fd00:10:96::7", file, "services, fd00:10:96::/112", false},
		"among the pods":                    {founder, node.SSHClient, "10.244.9.9", "this session", "pods, 10.244.0.0/16", false},
		"a declared one":                    {founder, node.Registry, "10.96.5.5", declared, "(from the cluster file)", false},
		"the last of a pool":                {founder, node.Gateway, "10.0.0.254", "ip route", "take 10.0.0.254 out of the address_pool", false},
		"a registry that a pool publishes":  {founder, node.Registry, "10.0.0.201", declared, "", false},
		"the cluster's DNS, beside another": {founder, node.Nameserver, "10.96.0.10 192.0.2.53", file, "", false},
		"the cluster's DNS, alone":          {founder, node.Nameserver, "10.96.0.10 127.0.0.53", file, "inside the range of services", false},
		"a member can be repaired":          {member, node.Nameserver, "10.96.5.5", file, "cannot change", true},
		"a member's pool can change":        {member, node.Gateway, "10.0.0.254", "ip route", "out of the address_pool", false},
		"a new machine would lose it":       {newcomer, node.Nameserver, "10.96.5.5", file, "give the nameserver an address outside", false},
		"a new machine is not to blame":     {newcomer, node.Registry, "10.96.5.5", declared, "fine if it is a Service", true},
		"the operator is a pod":             {newcomer, node.SSHClient, "10.244.9.9", "this session", "range of pods", true},
	} {
		cluster := clusterWithRanges()
		machines := fit(cluster)[:2]
		if c.source != declared {
			machines = machines[:1]
		}
		for i := range machines {
			m := &machines[i]
			c.standing.set(m)
			for a := range strings.FieldsSeq(c.addresses) {
				m.Facts.Reach.Servers = append(m.Facts.Reach.Servers, node.Server{Kind: c.kind, Host: a, Address: netip.MustParseAddr(a), Source: c.source})
			}
		}
		wantProblem(t, name, Check(cluster, ours, machines), c.want, c.warning)
	}
}

func TestDeclaredServers(t *testing.T) {
	c := cluster()
	c.Proxy = config.Proxy{HTTP: "http://proxy:3128", HTTPS: "http://proxy:3128"}
	c.Registries = []config.Registry{{Host: "registry:5000", Mirrors: []string{"https://[fd00::5]/v2"}}}
	c.Forwards = []config.Forward{{Servers: []string{"fd00::53", "10.1.0.53:5353"}}}
	c.Backup, c.OIDC = &config.Backup{S3: &config.S3{Endpoint: "10.1.0.9:9000"}}, []config.OIDC{{Issuer: "https://login/realm"}}
	c.Nodes[1].BMC = &config.BMC{Address: "bmc-1"}
	var got []string
	for _, s := range FactsRequest(c, c.Nodes[0]).Reach.Servers {
		got = append(got, fmt.Sprint(s.Kind, " ", s.Host))
	}
	want := []string{
		"proxy proxy", "registry registry", "registry fd00::5", "nameserver fd00::53", "nameserver 10.1.0.53",
		"object store 10.1.0.9", "OIDC provider login", "BMC bmc-1",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}

func TestEndpointName(t *testing.T) {
	hosts := func(addresses ...string) node.Lookup {
		l := node.Lookup{Source: node.HostsFile}
		for _, a := range addresses {
			l.Addresses = append(l.Addresses, netip.MustParseAddr(a))
		}
		return l
	}
	loopback, unknown := hosts("127.0.1.1"), node.Lookup{Source: node.ResolvConf, Error: "the nameserver 192.0.2.53 does not know it"}
	balanced, rewritten, unrouted, foreign := loopback, loopback, hosts("fd00::1"), hosts("10.0.0.99")
	changed, changedToService := unknown, hosts("10.96.1.1")
	changed.Changed, changedToService.Changed = true, true
	balanced.Accepts, rewritten.CloudInit, unrouted.Unrouted, foreign.Accepts = true, true, unrouted.Addresses, true
	for name, c := range map[string]struct {
		standing standing
		kind     config.LBKind
		lookup   node.Lookup
		want     string
		warning  bool
	}{
		"a load balancer that is still silent": {founder, config.External, hosts("10.0.0.99"), "", false},
		"loopback":                             {founder, config.External, loopback, "/etc/hosts resolves the endpoint's name api to 127.0.1.1, a loopback", false},
		"loopback of IPv6":                     {newcomer, config.External, hosts("::1"), "a loopback", false},
		"blocked":                              {founder, config.External, hosts("0.0.0.0"), "a loopback", false},
		"loopback, and a good address":         {founder, config.External, hosts("127.0.1.1", "10.0.0.99"), "", false},
		"a load balancer on each machine":      {founder, config.External, balanced, "", false},
		"cloud-init":                           {founder, config.External, rewritten, "/etc/cloud/templates", false},
		"unknown":                              {founder, config.External, unknown, "does not resolve", false},
		"another IP family":                    {founder, config.External, unrouted, "no route", false},
		"link-local":                           {founder, config.External, hosts("fe80::1"), "not the address of a server", false},
		"among the Services":                   {founder, config.External, hosts("10.96.1.1"), "the endpoint api at 10.96.1.1 (from /etc/hosts)", false},
		"the only control plane":               {founder, config.Direct, hosts("10.0.0.11"), "", false},
		"another cluster":                      {founder, config.Direct, foreign, "the API is only at 10.0.0.11", false},
		"a router that forwards":               {newcomer, config.Direct, foreign, "", false},
		"not corrected after a first attempt":  {secondAttempt, config.External, loopback, "a loopback", false},
		"a member can be repaired":             {member, config.External, unknown, "does not resolve", true},
		"a member would lose its endpoint":     {member, config.External, changed, "does not resolve", false},
		"a member would lose it to a range":    {member, config.External, changedToService, "inside the range of services", false},
	} {
		cluster := clusterWithRanges()
		cluster.EndpointName, cluster.LoadBalancer.Kind = "api", c.kind
		machines := fit(cluster)[:1]
		c.standing.set(&machines[0])
		machines[0].Facts.Reach.Endpoint = &c.lookup
		wantProblem(t, name, Check(cluster, ours, machines), c.want, c.warning)
	}
}

func TestPrivateRoot(t *testing.T) {
	for s, want := range map[standing]string{newcomer: "", member: "mount --make-rshared /"} {
		machines := fit(cluster())[:1]
		s.set(&machines[0])
		machines[0].Facts.PrivateRoot = true
		wantProblem(t, fmt.Sprint("standing ", s), Check(cluster(), ours, machines), want, true)
	}
}
