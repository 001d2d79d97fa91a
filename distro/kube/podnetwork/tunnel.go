package podnetwork

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
	"sigs.k8s.io/knftables"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// macChangeTable is in nftables' family netdev, on a node whose tunnel has changed its MAC since the machine started.
const macChangeTable = "flannel-mac-change"

// nextHop returns the gateway of the route through the tunnel to a node's range. It only selects a permanent neighbour.
// For IPv6 it is link-local, because the kernel refuses a gateway that a route of another device covers.
func nextHop(subnet netip.Prefix) netip.Addr {
	if subnet.Addr().Is4() {
		return subnet.Addr()
	}
	address, mac := [16]byte{0xfe, 0x80}, subnetlease.DeriveMAC(subnet)
	copy(address[10:], mac[:])
	return netip.AddrFrom16(address)
}

// tunnel is the VXLAN device and its permanent entries, as read from the kernel. The zero value stands for a missing device.
type tunnel struct {
	link netlink.Link
	arp  map[netip.Addr]subnetlease.MAC // by the [nextHop] of a node's range
	fdb  map[subnetlease.MAC]netip.Addr // the addresses of nodes
}

func readTunnel(f family) (tunnel, error) {
	link, err := findLink(f.tunnel)
	if link == nil {
		return tunnel{}, err
	}
	t := tunnel{link: link, arp: map[netip.Addr]subnetlease.MAC{}, fdb: map[subnetlease.MAC]netip.Addr{}}
	for _, af := range []int{f.af, unix.AF_BRIDGE} {
		entries, err := netdump.Retry(func() ([]netlink.Neigh, error) { return netlink.NeighList(link.Attrs().Index, af) })
		if err != nil {
			return tunnel{}, fmt.Errorf("list the neighbours of %s: %w", f.tunnel, err)
		}
		for _, e := range entries {
			switch {
			case e.State&netlink.NUD_PERMANENT == 0 || len(e.HardwareAddr) != len(subnetlease.MAC{}):
			case af == f.af:
				t.arp[addrOf(e.IP)] = subnetlease.MAC(e.HardwareAddr)
			default:
				t.fdb[subnetlease.MAC(e.HardwareAddr)] = addrOf(e.IP)
			}
		}
	}
	return t, nil
}

func (t tunnel) arpEntry(address netip.Addr, mac subnetlease.MAC) *netlink.Neigh {
	return &netlink.Neigh{LinkIndex: t.link.Attrs().Index, State: netlink.NUD_PERMANENT, IP: address.AsSlice(), HardwareAddr: mac[:]}
}

func (t tunnel) fdbEntry(address netip.Addr, mac subnetlease.MAC) *netlink.Neigh {
	entry := t.arpEntry(address, mac)
	entry.Family, entry.Flags = unix.AF_BRIDGE, netlink.NTF_SELF
	return entry
}

// setMAC changes the device's MAC if it differs. That flushes the ARP entries, so the caller must call add next. The kernel queues packets until then.
func (t tunnel) setMAC(mac subnetlease.MAC) error {
	if bytes.Equal(t.link.Attrs().HardwareAddr, mac[:]) {
		return nil
	}
	if err := netlink.LinkSetHardwareAddr(t.link, mac[:]); err != nil {
		return fmt.Errorf("set MAC %s on %s: %w", mac, t.link.Attrs().Name, err)
	}
	clear(t.arp)
	return nil
}

// add writes the entries of peers that are missing or differ. It goes on after a failure.
func (t tunnel) add(peers []peer) error {
	var failures []error
	for _, p := range peers {
		var err error
		if t.fdb[p.MAC] != p.Address {
			err = netlink.NeighSet(t.fdbEntry(p.Address, p.MAC))
		}
		if err == nil && t.arp[nextHop(p.Subnet)] != p.MAC {
			err = netlink.NeighSet(t.arpEntry(nextHop(p.Subnet), p.MAC))
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("add node %s to %s: %w", p.Node, t.link.Attrs().Name, err))
		}
	}
	return errors.Join(failures...)
}

// prune deletes the entries that belong to none of peers. It goes on after a failure.
func (t tunnel) prune(peers []peer) error {
	arp, fdb := maps.Clone(t.arp), maps.Clone(t.fdb)
	for _, p := range peers {
		delete(arp, nextHop(p.Subnet))
		delete(fdb, p.MAC)
	}
	var stale []*netlink.Neigh
	for address, mac := range arp {
		stale = append(stale, t.arpEntry(address, mac))
	}
	for mac := range fdb {
		stale = append(stale, t.fdbEntry(netip.IPv4Unspecified(), mac)) // matches every address
	}
	var failures []error
	for _, entry := range stale {
		if err := netlink.NeighDel(entry); err != nil && !errors.Is(err, unix.ENOENT) {
			failures = append(failures, fmt.Errorf("delete the entry for %s from %s: %w", entry.HardwareAddr, t.link.Attrs().Name, err))
		}
	}
	return errors.Join(failures...)
}

// ensureTunnel creates the VXLAN device of the lease own, over the interface iface. It keeps a device that has the right
// settings, whatever its MAC, and replaces any other.
func ensureTunnel(own subnetlease.Lease, iface string) error {
	name := familyOf(own.Address).tunnel
	lower, err := netlink.LinkByName(iface)
	if err != nil {
		return fmt.Errorf("interface %s: %w", iface, err)
	}
	old, err := findLink(name)
	if err != nil {
		return err
	}
	if v, ok := old.(*netlink.Vxlan); ok && v.VxlanId == subnetlease.VNI && v.Port == vxlanPort && !v.GBP &&
		v.VtepDevIndex == lower.Attrs().Index && (v.SrcAddr == nil || addrOf(v.SrcAddr) == own.Address) {
		return avoidChecksumOffload(name, vmxnet3Cards)
	}
	if old != nil {
		klog.Warningf("replacing %s, which has other settings", name)
		if err := netlink.LinkDel(old); err != nil {
			return fmt.Errorf("delete %s: %w", name, err)
		}
	}
	err = netlink.LinkAdd(&netlink.Vxlan{
		LinkAttrs: netlink.LinkAttrs{Name: name, HardwareAddr: own.MAC[:]},
		VxlanId:   subnetlease.VNI, VtepDevIndex: lower.Attrs().Index, SrcAddr: own.Address.AsSlice(), Port: vxlanPort,
	})
	if err != nil {
		return fmt.Errorf("create %s: %w", name, err)
	}
	if err := avoidChecksumOffload(name, vmxnet3Cards); err != nil {
		return err
	}
	// The other nodes must not become this one's routers. The file is missing if IPv6 is off.
	if err := os.WriteFile("/proc/sys/net/ipv6/conf/"+name+"/accept_ra", []byte("0"), 0); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// prepareTunnel makes the device, if there is to be one, ready for packets before the other nodes learn of the lease own.
// After a takeover, the device of upstream's flannel keeps its random MAC until [router.sync].
func prepareTunnel(ctx context.Context, own subnetlease.Lease, iface string) error {
	if own.Backend == subnetlease.VXLAN {
		if err := ensureTunnel(own, iface); err != nil {
			return err
		}
	}
	tunnelName := familyOf(own.Address).tunnel
	link, err := findLink(tunnelName)
	if link == nil {
		return err
	}
	if err := netlink.LinkSetUp(link); err != nil {
		return fmt.Errorf("bring %s up: %w", tunnelName, err)
	}
	if old := link.Attrs().HardwareAddr; own.Backend == subnetlease.VXLAN && !bytes.Equal(old, own.MAC[:]) {
		klog.Infof("%s changes its MAC from %s to %s", tunnelName, old, own.MAC)
		if err := acceptMACs(ctx, tunnelName, old.String(), own.MAC.String()); err != nil {
			klog.Warningf("packets from other nodes are lost until they have seen the new MAC: %v", err)
		}
	}
	return nil
}

// acceptMACs makes the device receive frames for both MACs. Each node learns of a new MAC at another time, and late if its slipway-network is down.
func acceptMACs(ctx context.Context, tunnelName, old, next string) error {
	nft, err := knftables.New(knftables.NetDevFamily, macChangeTable)
	if err != nil {
		return fmt.Errorf("nftables: %w", err)
	}
	chain := &knftables.Chain{
		Name: "ingress", Type: knftables.PtrTo(knftables.FilterType), Hook: knftables.PtrTo(knftables.IngressHook),
		Device: knftables.PtrTo(tunnelName), Priority: knftables.PtrTo(knftables.FilterPriority),
	}
	tx := nft.NewTransaction()
	tx.Add(&knftables.Table{})
	tx.Add(chain)
	tx.Flush(chain)
	tx.Add(&knftables.Rule{Chain: chain.Name, Rule: fmt.Sprintf("ether daddr { %s, %s } meta pkttype set host", old, next)})
	if err := nft.Run(ctx, tx); err != nil {
		return fmt.Errorf("nftables table %s: %w", macChangeTable, err)
	}
	return nil
}

// removeTunnel deletes the VXLAN device, unless a route to a node still leads through it.
func removeTunnel(f family) error {
	link, err := findLink(f.tunnel)
	if link == nil {
		return err
	}
	routes, err := listRoutes(f)
	if err != nil || slices.ContainsFunc(routes, func(r route) bool { return r.link == link.Attrs().Index && r.via == nextHop(r.to) }) {
		return err
	}
	if err := netlink.LinkDel(link); err != nil {
		return fmt.Errorf("delete %s: %w", f.tunnel, err)
	}
	klog.Infof("deleted %s: no node uses VXLAN any more", f.tunnel)
	return nil
}

// findLink returns nil if there is no such interface.
func findLink(name string) (netlink.Link, error) {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("interface %s: %w", name, err)
	}
	return link, nil
}
