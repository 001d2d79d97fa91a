package declaration

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/config"
)

// CompleteLocalNode returns this machine's node n with a missing name or address filled in. It prefers the values in the local
// cluster file. Otherwise it uses the host name, and the source address of the route to endpoint, or of the default
// route if endpoint is "". That address is wrong if the default route goes through a virtual machine's NAT.
func CompleteLocalNode(l fleet.Local, n config.Node, endpoint string) (_ config.Node, err error) {
	if n.Name != "" && n.Address.IsValid() {
		return n, nil
	}
	if c, local, err := LoadLocal(l); err == nil && (n.Name == "" || n.Name == local) {
		for _, own := range c.Nodes {
			if own.Name == local && !n.Address.IsValid() {
				n.Address, n.SecondaryAddress = own.Address, own.SecondaryAddress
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
		n.Address, err = addressTowards(l, endpoint)
	}
	return n, err
}

// FitIPFamilies returns this machine's node n with its addresses in the order of network's IP families. If n lacks a
// family, it takes the only such address on the interface of n.Address. It fails if there is none, or several.
func FitIPFamilies(n config.Node, network config.Network) (config.Node, error) {
	primary := cmp.Or(network.Services, network.Pods).Addr()
	if network.IsDualStack() && !n.SecondaryAddress.IsValid() {
		others, err := otherFamilyOnLink(n.Address)
		if err != nil {
			return n, err
		}
		if len(others) != 1 {
			return n, fleet.FlagErrorf("address", "the cluster is dual-stack, and the interface of %s has %d addresses of the other IP family: "+
				"name both of this machine's, with a comma between them", n.Address, len(others))
		}
		n.SecondaryAddress = others[0]
	}
	if network.IsDualStack() && primary.Is4() != n.Address.Is4() {
		n.Address, n.SecondaryAddress = n.SecondaryAddress, n.Address
	}
	return n, nil
}

// otherFamilyOnLink returns the global unicast addresses of the other IP family on the interface that has own. It leaves
// out those without a subnet, such as the endpoint's.
func otherFamilyOnLink(own netip.Addr) ([]netip.Addr, error) {
	links, err := net.Interfaces()
	for _, link := range links {
		addresses, err := link.Addrs()
		if err != nil {
			return nil, err
		}
		var others []netip.Addr
		hasOwn := false
		for _, p := range fleet.PrefixesOf(addresses) {
			if hasOwn = hasOwn || p.Addr() == own; p.Addr().Is4() != own.Is4() && p.Addr().IsGlobalUnicast() && !p.IsSingleIP() {
				others = append(others, p.Addr())
			}
		}
		if hasOwn {
			return others, nil
		}
	}
	return nil, err
}

// addressTowards returns the source address of the route to endpoint, or of the default route if endpoint is "". It
// sends no packets, except to look up a name.
func addressTowards(l fleet.Local, endpoint string) (netip.Addr, error) {
	at, name, err := config.ParseEndpoint(endpoint)
	switch {
	case endpoint == "" || err != nil: // a wrong endpoint is refused when it is used
		return addressOnRoute("this machine has no default route", "192.0.2.1:9", "[2001:db8::1]:9") // documentation addresses
	case name == "":
		// This machine may hold the endpoint's shared address itself: then the route to it would start there.
		if a, ok := addressInSubnet(l, at.Addr()); ok {
			return a, nil
		}
		return addressOnRoute("this machine has no route to "+endpoint, at.String(), at.String())
	}
	to := net.JoinHostPort(name, strconv.Itoa(int(at.Port())))
	return addressOnRoute("this machine has no route to "+endpoint, to, to)
}

// addressOnRoute returns the source address of the IPv4 route to to4, or else of the IPv6 route to to6.
// otherwise starts the error message.
func addressOnRoute(otherwise, to4, to6 string) (netip.Addr, error) {
	conn, err := net.Dial("udp4", to4)
	if err != nil {
		conn, err = net.Dial("udp6", to6)
	}
	if err != nil {
		return netip.Addr{}, fmt.Errorf("%s, so its address among the nodes is unknown: name it with --address (%w)",
			otherwise, err)
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr(), nil
}

// addressInSubnet returns this machine's first address in the same subnet as other, except other itself.
func addressInSubnet(l fleet.Local, other netip.Addr) (netip.Addr, bool) {
	for _, p := range l.Prefixes() {
		if p.Contains(other) && p.Addr() != other {
			return p.Addr(), true
		}
	}
	return netip.Addr{}, false
}

// OtherAddresses returns this machine's global unicast addresses in the IP family of taken, except taken and those
// without a subnet.
func OtherAddresses(l fleet.Local, taken netip.Addr) (others []netip.Addr) {
	for _, p := range l.Prefixes() {
		if a := p.Addr(); a != taken && a.Is4() == taken.Is4() && a.IsGlobalUnicast() && !p.IsSingleIP() {
			others = append(others, a)
		}
	}
	return others
}
