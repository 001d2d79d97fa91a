package diagnose

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/slipway/slipway/internal/check/preflight"
	"github.com/slipway/slipway/internal/node"
)

// Reach is the evidence about the servers that a machine depends on.
type Reach struct {
	Overlaps      []preflight.Overlap
	Name          EndpointName // zero if the endpoint is an address
	EndpointError string       // why the machine gets no answer from the API at the endpoint
	External      bool         // the endpoint is the user's load balancer
}

// EndpointName is what a machine makes of the endpoint's name.
type EndpointName struct {
	Lookup    string // its addresses and their source, or why it has none
	Remedy    string // how to correct it
	Wrong     bool   // it cannot lead to the API
	StalePods bool   // see [node.Lookup.StalePods]
}

// checkEndpoint finds why a machine does not reach the endpoint. Its findings explain those of the kubelet, kube-proxy and
// the pod network, which all use it.
func checkEndpoint(e *Evidence, m *Machine) []*finding {
	r, own := m.Reach, wayToEndpoint.of(m.Name)
	switch {
	case r.Name.Wrong:
		return []*finding{failure(own, "%s", r.Name.Lookup).seen(r.EndpointError).
			maybeFrom(api.of("")). // it would accept connections at an address that a router forwards
			fix("%s. Then: %s", r.Name.Remedy, e.Repair)}
	case r.EndpointError != "":
		f := failure(own, "the endpoint does not lead to the API").seen(r.EndpointError, r.Name.Lookup).
			maybeFrom(api.of(""), endpoint.of(""), firewall.of(m.Name)).
			maybeFrom(slices.Concat(ofControlPlanes(e, haproxy), ofControlPlanes(e, keepalived), rejectedAPIServers(e, r.EndpointError))...).
			fix("check the route to it, and the firewalls on the way")
		if r.External {
			f.fix("have your load balancer forward TCP to port 6443 of every control plane, and check the route to it")
		}
		if strings.HasSuffix(r.EndpointError, "500 Internal Server Error") {
			f.What = "the endpoint leads to an API server that is not ready"
			return []*finding{f.maybeFrom(ofControlPlanes(e, apiServer)...).fix("if that lasts, `slipway status` shows which one; look at its load")}
		}
		if r.Name.Lookup != "" {
			f.fix("%s. If the address is wrong: %s. Then: %s", f.Remedy, r.Name.Remedy, e.Repair)
		}
		return []*finding{f}
	case r.Name.StalePods:
		return []*finding{warning(own, "its pods have an earlier copy of %s, with another address of the endpoint", node.HostsFile).
			seen(r.Name.Lookup).fix("%s and %s", restartOn("kube-proxy", m.Name), restartOn("slipway-network", m.Name))}
	}
	return nil
}

// checkOverlaps reports the servers whose addresses the cluster takes for its own, except those that are its Services.
func checkOverlaps(e *Evidence, m *Machine) (out []*finding) {
	for _, o := range m.Reach.Overlaps {
		switch {
		case o.Kind == node.APIEndpoint && m.Reach.EndpointError != "":
			out = append(out, failure(wayToEndpoint.of(m.Name), "%s", o).fix("%s", o.Remedy()))
		case mayBeService(e, o):
		case isCutOff(m, o):
			out = append(out, warning(remark.of(""), "names outside the cluster do not resolve: %s", o).seen(m.Network.Resolver.Silent).
				fix("%s, then: `kubectl -n kube-system rollout restart deployment coredns`", o.Remedy()))
		case o.Setting == preflight.ServiceRange:
			out = append(out, warning(remark.of(""), "%s", o).seen("kube-proxy drops packets to addresses that no Service has").fix("%s", o.Remedy()))
		default: // it works until a node or a Service gets the address
			out = append(out, advice(remark.of(""), "%s", o).fix("%s", o.Remedy()))
		}
	}
	return out
}

// mayBeService reports whether the server of o is a Service of the cluster, or whether that is unknown.
func mayBeService(e *Evidence, o preflight.Overlap) bool {
	if !o.Kind.MayBeService() {
		return false
	}
	address := o.Address.String()
	return len(e.Services.Items) == 0 || slices.ContainsFunc(e.Services.Items, func(s corev1.Service) bool {
		return slices.Contains(s.Spec.ClusterIPs, address) ||
			slices.ContainsFunc(s.Status.LoadBalancer.Ingress, func(i corev1.LoadBalancerIngress) bool { return i.IP == address })
	})
}

// isCutOff reports whether o explains why the machine's nameservers are silent.
func isCutOff(m *Machine, o preflight.Overlap) bool {
	return o.Kind == node.Nameserver && o.Source != "" && m.Network.Resolver.Silent != ""
}
