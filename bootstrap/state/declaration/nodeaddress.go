package declaration

import (
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/slipway/slipway/internal/config"
)

// CompleteLocalNode returns this machine's node n with a missing name or address filled in. It prefers the values in the local
// cluster file. Otherwise it uses the host name, and the source address of the route to endpoint, or of the default
// route if endpoint is "". That address is wrong if the default route goes through a virtual machine's NAT.
func CompleteLocalNode(n config.Node, endpoint string) (_ config.Node, err error) {
	if n.Name != "" && n.Address.IsValid() {
		return n, nil
	}
	if c, local, err := LoadLocal(); err == nil && (n.Name == "" || n.Name == local) {
		for _, own := range c.Nodes {
			if own.Name == local && !n.Address.IsValid() {
				n.Address = own.Address
			}
		}
		n.Name = local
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

// addressTowards returns the source address of the route to endpoint, or of the default route if endpoint is "". It
// sends no packets, except to look up a name.
func addressTowards(endpoint string) (netip.Addr, error) {
	at, name, err := config.ParseEndpoint(endpoint)
	switch {
	case endpoint == "" || err != nil: // a wrong endpoint is refused when it is used
		return addressOnRoute("192.0.2.1:9", "this machine has no default route") // a documentation address
	case name == "":
		// This machine may hold the endpoint's shared address itself: then the route to it would start there.
		if a, ok := addressInSubnet(at.Addr()); ok {
			return a, nil
		}
		return addressOnRoute(at.String(), "this machine has no route to "+endpoint)
	}
	return addressOnRoute(net.JoinHostPort(name, strconv.Itoa(int(at.Port()))), "this machine has no route to "+endpoint)
}

// addressOnRoute returns the source address of the route to the address to. otherwise starts the error message.
func addressOnRoute(to, otherwise string) (netip.Addr, error) {
	conn, err := net.Dial("udp4", to)
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%s, so its address among the nodes is unknown: name it with --address (%w)",
			otherwise, err)
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr(), nil
}

// addressInSubnet returns this machine's first address in the same subnet as other, except other itself.
func addressInSubnet(other netip.Addr) (netip.Addr, bool) {
	for _, p := range localPrefixes() {
		if p.Contains(other) && p.Addr() != other {
			return p.Addr(), true
		}
	}
	return netip.Addr{}, false
}

// OtherAddresses returns this machine's global unicast IPv4 addresses, except taken and those with a /32 prefix.
func OtherAddresses(taken netip.Addr) (others []netip.Addr) {
	for _, p := range localPrefixes() {
		if a := p.Addr(); a != taken && a.Is4() && a.IsGlobalUnicast() && !p.IsSingleIP() {
			others = append(others, a)
		}
	}
	return others
}

// localPrefixes lists the addresses of this machine's interfaces, with their networks.
func localPrefixes() (own []netip.Prefix) {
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
