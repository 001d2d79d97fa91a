package diagnose

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
)

// checkAddresses finds machines that have the address of another node, and workers that have that of the endpoint.
func checkAddresses(e *Evidence) (out []*finding) {
	if e.Status == nil {
		return nil
	}
	hasKeepalived := func(c status.ControlPlane) bool { return c.Keepalived != nil }
	const theEndpoint = "the API's endpoint"
	owners := map[string]string{}
	if endpoint, err := netip.ParseAddrPort(e.Status.Endpoint); err == nil && slices.ContainsFunc(e.Status.ControlPlane, hasKeepalived) {
		owners[endpoint.Addr().String()] = theEndpoint
	}
	for _, n := range e.Status.Nodes {
		// These addresses come from the cluster file. A kubelet could claim any address in its Node.
		if slices.ContainsFunc(e.Machines, func(m Machine) bool { return m.Name == n.Name }) {
			owners[n.Address] = n.Name
		}
	}
	for _, m := range e.Machines {
		for _, l := range m.Network.Links {
			for _, a := range l.Addresses {
				owner := owners[a.Addr().String()]
				if owner == "" || owner == m.Name || owner == theEndpoint && m.Role != config.Worker {
					continue
				}
				out = append(out, failure(hardware.of(m.Name), "address conflict: it also has %s, the address of %s", a.Addr(), owner).
					seen(fmt.Sprintf("its interface %s has %s", l.Name, a)).fix("on the machine: ip address del %s dev %s", a, word(l.Name)))
			}
		}
	}
	return out
}
