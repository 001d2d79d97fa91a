package quorum

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"slices"

	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/pki"
)

// MemberNodes returns a control plane node for each member, with the address from its peer URL. A member that has
// never started is named by its address. It fails if a URL has no IP address.
func MemberNodes(members []etcd.Member) (out []config.Node, err error) {
	for _, v := range members {
		address, err := peerAddress(v.Peer)
		if err != nil {
			return nil, fmt.Errorf("member %s: %w", v.Name, err)
		}
		name := cmp.Or(sanitize.Line(v.Name), address.String())
		out = append(out, config.Node{Name: name, Role: config.ControlPlane, Address: address})
	}
	return out, nil
}

// peerAddress returns the address in the peer URL of an etcd member.
func peerAddress(peer string) (netip.Addr, error) {
	u, err := url.Parse(peer)
	if err != nil {
		return netip.Addr{}, err
	}
	at, err := netip.ParseAddrPort(u.Host)
	return at.Addr(), err
}

// MemberAddress returns the IP address in the etcd peer certificate of the named node.
func MemberAddress(certs *pki.Set, name string) (netip.Addr, error) {
	address, err := certs.NodeLeaves(name)[pki.EtcdPeer].Address()
	if err != nil {
		return netip.Addr{}, fmt.Errorf("find out this machine's address among the nodes: %w", err)
	}
	return address, nil
}

// MemberNode returns a control plane node with that name and the address from the peer URL. It returns false if the
// name is empty or the URL has no IP address.
func MemberNode(name, peer string) (config.Node, bool) {
	address, err := peerAddress(peer)
	return config.Node{Name: name, Role: config.ControlPlane, Address: address}, err == nil && name != ""
}

// FindMember returns the member whose peer URL is that of n, and whether there is one.
func FindMember(members []etcd.Member, n config.Node) (etcd.Member, bool) {
	i := slices.IndexFunc(members, func(m etcd.Member) bool { return m.Peer == components.PeerURL(n) })
	if i < 0 {
		return etcd.Member{}, false
	}
	return members[i], true
}
