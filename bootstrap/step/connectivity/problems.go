package connectivity

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/check"
	"github.com/slipway/slipway/internal/check/status"
)

// failing are the nodes where one test failed, with the first one's reason.
type failing struct {
	nodes []string
	why   string
}

func (f *failing) note(count *status.Score, node, why string) {
	if count.Add(why == ""); why != "" {
		f.nodes, f.why = append(f.nodes, node), cmp.Or(f.why, sanitize.Line(why))
	}
}

// judgeProbes has at most one problem for each test. They are in the order in which one causes the next.
func judgeProbes(probes []*probe) (function *status.FunctionalTests, problems []check.Problem) {
	function = new(status.FunctionalTests)
	var services, names failing
	var broken [][2]string
	var silentAddresses []netip.Addr
	for _, p := range probes {
		if p.err != nil {
			problems = append(problems, check.Problem{
				Topic: check.TopicNode, Node: p.node, What: "its network could not be tested", Evidence: []string{p.err.Error()},
			})
			continue
		}
		services.note(&function.Services, p.node, p.found.Service)
		if !p.noDNS && !p.skipsDNS {
			names.note(&function.Names, p.node, p.found.DNS)
		}
		for _, peer := range p.peers {
			silent := slices.Contains(p.found.Silent, peer.address)
			if silent && !peer.pod.IsValid() && refusesPings(probes, peer) {
				continue
			}
			if function.Paths.Add(!silent); silent {
				broken = append(broken, [2]string{p.node, peer.node})
				silentAddresses = append(silentAddresses, peer.address)
			}
		}
	}
	if len(broken) > 0 {
		problem := brokenPaths(slices.Compact(broken))
		if !slices.ContainsFunc(silentAddresses, netip.Addr.Is4) {
			problem.What += " over IPv6"
			problem.Remedy = "look at firewalls (nft list ruleset) and ip -6 route; IPv6 needs ICMPv6, and VXLAN needs UDP port 8472"
		}
		problems = append(problems, problem)
	}
	if len(services.nodes) > 0 {
		problems = append(problems, check.Problem{
			Topic: check.TopicServices, Nodes: services.nodes,
			What: "Services do not answer on " + fleet.JoinWithAnd(services.nodes), Evidence: []string{services.why},
			Remedy: "look at the firewall there (nft list ruleset), " +
				"and at kubectl -n kube-system logs -l k8s-app=kube-proxy --prefix",
		})
	}
	if len(names.nodes) > 0 {
		remedy := "kubectl -n kube-system get pods,endpointslices -l k8s-app=kube-dns; " +
			"slipway plan shows whether CoreDNS was changed"
		if len(broken)+len(services.nodes) > 0 {
			remedy = "repair the network first: DNS needs it"
		}
		problems = append(problems, check.Problem{
			Topic: check.TopicDNS, Nodes: names.nodes,
			What: "names do not resolve on " + fleet.JoinWithAnd(names.nodes), Evidence: []string{names.why}, Remedy: remedy,
		})
	}
	return function, problems
}

// refusesPings reports whether a machine answers nobody, as its own firewall may want. Its own pings then test the same paths.
func refusesPings(probes []*probe, peer vantage) bool {
	return slices.ContainsFunc(probes, func(p *probe) bool { return p.node == peer.node }) &&
		!slices.ContainsFunc(probes, func(p *probe) bool {
			return p.node != peer.node && p.err == nil && !slices.Contains(p.found.Silent, peer.address)
		})
}

// brokenPaths names the node that is at one end of all of them, if there is exactly one.
func brokenPaths(paths [][2]string) check.Problem {
	const remedy = "look at firewalls (nft list ruleset), ip route, and sysctl net.ipv4.ip_forward; VXLAN needs UDP port 8472"
	common, shown := slices.Clone(paths[0][:]), []string{}
	for _, p := range paths {
		common = slices.DeleteFunc(common, func(name string) bool { return name != p[0] && name != p[1] })
		shown = append(shown, p[0]+" to "+p[1])
	}
	problem := check.Problem{
		Topic: check.TopicPodTraffic, What: "pods do not reach other nodes' pods",
		Evidence: []string{strings.Join(sanitize.Abbreviate(shown, 4), ", ")}, Remedy: remedy,
	}
	if len(common) == 1 {
		problem.Node = common[0]
	} else {
		problem.Nodes = paths[0][:]
	}
	return problem
}
