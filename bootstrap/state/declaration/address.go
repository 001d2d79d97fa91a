package declaration

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/slipway/slipway/internal/config"
)

// Suggest completes the name and address of this machine's node n, if they are missing. It takes them from the cluster that the machine is in
// already; else the host's name, and the address that leads to the endpoint. Without an endpoint it takes the address of the default route. That is
// wrong if the other nodes are in another network, as with a virtual machine's NAT.
func Suggest(n config.Node, endpoint string) (_ config.Node, err error) {
	if n.Name != "" && n.Address.IsValid() {
		return n, nil
	}
	if c, here, err := Own(); err == nil && (n.Name == "" || n.Name == here) {
		for _, own := range c.Nodes {
			if own.Name == here && !n.Address.IsValid() {
				n.Address = own.Address
			}
		}
		n.Name = here
	}
	if n.Name == "" {
		if n.Name, err = HostName(); err != nil {
			return n, err
		}
	}
	if !n.Address.IsValid() {
		n.Address, err = addressTowards(endpoint)
	}
	return n, err
}

// addressTowards is the address from which this machine reaches the endpoint, or the default route without one. It sends no packets, except
// to look up a name.
func addressTowards(endpoint string) (netip.Addr, error) {
	at, name, err := config.ParseEndpoint(endpoint)
	switch {
	case endpoint == "" || err != nil: // a wrong endpoint is refused when it is used
		return addressOnRoute("192.0.2.1:9", "this machine has no default route") // a documentation address
	case name == "":
		// This machine may hold the endpoint's shared address itself: then the route to it would start there.
		if a, ok := addressBeside(at.Addr()); ok {
			return a, nil
		}
		return addressOnRoute(at.String(), "this machine has no route to "+endpoint)
	}
	return addressOnRoute(net.JoinHostPort(name, strconv.Itoa(int(at.Port()))), "this machine has no route to "+endpoint)
}

func addressOnRoute(to, otherwise string) (netip.Addr, error) {
	conn, err := net.Dial("udp4", to)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%s, so its address among the nodes is unknown: name it with --address (%w)", otherwise, err)
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr(), nil
}

// addressBeside is this machine's first address in the same network as other.
func addressBeside(other netip.Addr) (netip.Addr, bool) {
	for _, p := range ownPrefixes() {
		if p.Contains(other) && p.Addr() != other {
			return p.Addr(), true
		}
	}
	return netip.Addr{}, false
}

// OtherAddresses lists the IPv4 addresses under which other machines may reach this one, except the given one.
func OtherAddresses(taken netip.Addr) (others []netip.Addr) {
	for _, p := range ownPrefixes() {
		if a := p.Addr(); a != taken && a.Is4() && a.IsGlobalUnicast() && !p.IsSingleIP() {
			others = append(others, a)
		}
	}
	return others
}

// ownPrefixes lists the addresses of this machine's interfaces, with their networks.
func ownPrefixes() (own []netip.Prefix) {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return nil // then the search for a route reports what is wrong
	}
	for _, a := range addresses {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			own = append(own, p)
		}
	}
	return own
}
