package subnetlease

import (
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
)

// VNI is the VXLAN network identifier of all nodes.
const VNI = 1

// MAC is the hardware address of a node's VXLAN device.
type MAC [6]byte

func (m MAC) String() string { return net.HardwareAddr(m[:]).String() }

// DeriveMAC returns the MAC of the node that has the range subnet: a locally administered prefix, and four bytes of the
// range's first address. Of an IPv6 address, these are the last four of its prefix, in which the nodes differ.
func DeriveMAC(subnet netip.Prefix) MAC {
	a := subnet.Addr().AsSlice()
	a = a[max(0, (subnet.Bits()+7)/8-4):]
	return MAC{0x0e, 0x53, a[0], a[1], a[2], a[3]}
}

// isDerived reports whether m belongs to a range in network. The prefix alone would match one in 16,384 random MACs. Nodes have
// those until a takeover has replaced upstream's flannel. Slipway takes over no such cluster with IPv6.
func (m MAC) isDerived(network netip.Prefix) bool {
	if network.Addr().Is6() {
		return true
	}
	address := netip.AddrFrom4([4]byte(m[2:]))
	return network.Contains(address) && m == DeriveMAC(netip.PrefixFrom(address, 32))
}

// BackendData returns the value of [DataAnnotation] that announces m. Upstream's flannel needs exactly this form.
func (m MAC) BackendData() string { return fmt.Sprintf(`{"VNI":%d,"VtepMAC":"%s"}`, VNI, m) }

// parseBackendData returns the unicast MAC that a value of [DataAnnotation] announces.
func parseBackendData(text string) (MAC, error) {
	var data struct {
		VNI     uint32
		VtepMAC string
	}
	if json.Unmarshal([]byte(text), &data) != nil {
		return MAC{}, fmt.Errorf("its backend-data %.60q is malformed", text)
	}
	if data.VNI != VNI {
		return MAC{}, fmt.Errorf("its VNI is %d, not %d", data.VNI, VNI)
	}
	mac, err := net.ParseMAC(data.VtepMAC)
	if err != nil || len(mac) != len(MAC{}) || MAC(mac) == (MAC{}) || mac[0]&1 != 0 {
		return MAC{}, fmt.Errorf("its tunnel MAC %.60q is not a unicast address", data.VtepMAC)
	}
	return MAC(mac), nil
}
