package preflight

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// endpoint refuses a machine on which the endpoint's name cannot lead to the API. A member of a cluster that has run only
// gets a warning about the name that it has, because the apply may be the repair of something else, such as its nameserver.
func (j *judge) endpoint() {
	m := j.machine
	l := m.Facts.Reach.Endpoint
	if l == nil {
		return
	}
	lookup := *l
	if m.NewCluster && j.cluster.LoadBalancer.Kind == config.Direct && !j.ours {
		lookup.Accepts = false // whatever answers there is not this cluster
	}
	p, found := JudgeEndpointName(j.cluster, m.Node, lookup)
	switch {
	case !found:
	case m.NewCluster, l.Changed:
		j.fail(p.Remedy, "%s", p.What)
	default:
		j.failNew(p.Remedy, "%s", p.What)
	}
}

// JudgeEndpointName returns why the endpoint's name cannot lead to the API from n's machine, which resolves it as l.
// An address that accepts connections is never blamed: each machine may have a load balancer on its loopback interface.
func JudgeEndpointName(c *config.Cluster, n config.Node, l node.Lookup) (p check.Problem, found bool) {
	why := ""
	for _, a := range l.Addresses {
		if why = whyNotEndpoint(c, n, l, a); why == "" || l.Accepts {
			return p, false
		}
	}
	p = check.Problem{Node: n.Name, What: DescribeLookup(c.EndpointName, l), Remedy: NameRemedy(c, l)}
	if why != "" {
		p.What += ", " + why
	}
	return p, true
}

// whyNotEndpoint returns the words that say why the API is not at a, or "" if it may be.
func whyNotEndpoint(c *config.Cluster, n config.Node, l node.Lookup, a netip.Addr) string {
	servesAll := c.ListensEverywhere(layout.APIServer) && c.Endpoint.Port() == layout.APIServerPort
	isLocal := a.IsLoopback() || a.IsUnspecified()
	switch {
	case isLocal && servesAll && n.Role == config.ControlPlane:
		return ""
	case isLocal:
		return fmt.Sprintf("a loopback address at which nothing listens on port %d", c.Endpoint.Port())
	case !a.IsGlobalUnicast():
		return "which is not the address of a server"
	case slices.Contains(l.Unrouted, a):
		return "to which the machine has no route"
	case c.LoadBalancer.Kind == config.Direct && !servesAll && a != c.ControlPlanes()[0].Address:
		return fmt.Sprintf("but without a load balancer the API is only at %s", c.ControlPlanes()[0].Address)
	}
	return ""
}

// DescribeLookup says what a machine makes of the endpoint's name, and where it has that from.
func DescribeLookup(name string, l node.Lookup) string {
	if len(l.Addresses) == 0 {
		return sanitize.Line(fmt.Sprintf("the endpoint's name %s does not resolve: it is not in %s, and by %s, %s",
			name, node.HostsFile, l.Source, l.Error))
	}
	source := l.Source
	if source != node.HostsFile {
		source = "the nameserver in " + source
	}
	return sanitize.Line(fmt.Sprintf("%s resolves the endpoint's name %s to %s", source, name, config.CommaList(l.Addresses)))
}

// NameRemedy says how to make the endpoint's name lead to the API, on a machine that resolves it as l.
func NameRemedy(c *config.Cluster, l node.Lookup) string {
	address := "the address of your load balancer"
	if c.LoadBalancer.Kind == config.Direct {
		address = "the address " + c.ControlPlanes()[0].Address.String()
	}
	remedy := fmt.Sprintf("give %s %s, in DNS or in %s on the machine", c.EndpointName, address, node.HostsFile)
	if l.Source == node.HostsFile {
		remedy = fmt.Sprintf("in %s on the machine, give %s only %s", node.HostsFile, c.EndpointName, address)
	}
	if l.CloudInit {
		remedy += ". cloud-init writes that file anew at each boot, so also change its template in /etc/cloud/templates"
	}
	if c.LoadBalancer.Kind == config.Direct && slices.ContainsFunc(l.Addresses, netip.Addr.IsGlobalUnicast) {
		remedy += ". If a router forwards the port, declare an external load balancer"
	}
	return remedy
}
