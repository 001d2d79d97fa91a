package diagnose

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/config"
)

const theEndpoint = "the API's endpoint"

// checkAddresses finds machines that have the address of another node, and workers that have that of the endpoint.
func checkAddresses(e *Evidence) (out []*finding) {
	if e.Status == nil {
		return nil
	}
	hasKeepalived := func(c status.ControlPlane) bool { return c.Keepalived != nil }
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
	for i := range e.Machines {
		out = append(out, addressConflict(&e.Machines[i], owners)...)
	}
	return out
}

// addressConflict reports one address of m that belongs to another owner. owners has their names by address.
func addressConflict(m *Machine, owners map[string]string) []*finding {
	var conflict *finding
	hasOwn := false
	for _, l := range m.Network.Links {
		for _, a := range l.Addresses {
			switch owner := owners[a.Addr().String()]; {
			case l.Down, owner == "", owner == theEndpoint && m.Role != config.Worker:
			case owner == m.Name:
				hasOwn = true
			default:
				conflict = failure(hardware.of(m.Name), "address conflict: it also has %s, the address of %s", a.Addr(), owner).
					seen(fmt.Sprintf("its interface %s has %s", l.Name, a)).fix("on the machine: ip address del %s dev %s", a, word(l.Name))
			}
		}
	}
	if conflict == nil {
		return nil
	}
	if !hasOwn { // deleting the address would disconnect the machine
		conflict.fix("give the machine its address from the cluster file, or correct the file")
	}
	return []*finding{conflict}
}
