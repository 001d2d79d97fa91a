package flannel

import (
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/slipway/slipway/distro/kube/netdump"
)

// externalInterface returns the interface that has the node's address. That of the default route would be wrong on a
// machine with several, such as a Vagrant VM.
func externalInterface(address netip.Addr) (*netlink.LinkAttrs, error) {
	all, err := netdump.Addresses(nil, familyOf(address).af)
	if err != nil {
		return nil, fmt.Errorf("list addresses: %w", err)
	}
	for _, a := range all {
		if addrOf(a.IP) != address {
			continue
		}
		link, err := netlink.LinkByIndex(a.LinkIndex)
		if err != nil {
			return nil, fmt.Errorf("the interface of %s: %w", address, err)
		}
		return link.Attrs(), nil
	}
	return nil, fmt.Errorf("the node's address %s must be an address of this machine", address)
}
