package flannel

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/flannel-io/flannel/pkg/lease"
	"github.com/flannel-io/flannel/pkg/subnet"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
	"k8s.io/klog/v2"
)

const (
	vxlanBackend  = "vxlan"
	directBackend = "host-gw"
	tunnelName    = "flannel.1"
)

// mixedLeases keeps nodes connected while the cluster changes its backend. Upstream's backends ignore nodes of the other type. Here two nodes
// use plain routes if either of them has host-gw. Both learn that from the same lease, so both directions change together.
type mixedLeases struct {
	subnet.Manager
	backend string // of this node
	address string // of this node
	link    int    // index of the interface with that address
}

// AcquireLease brings the tunnel up before the other nodes hear of it and send into it. Upstream does so afterwards.
func (m mixedLeases) AcquireLease(ctx context.Context, attrs *lease.LeaseAttrs) (*lease.Lease, error) {
	tunnel, err := findLink(tunnelName)
	if tunnel != nil {
		err = netlink.LinkSetUp(tunnel)
	}
	if err != nil {
		return nil, fmt.Errorf("bring %s up: %w", tunnelName, err)
	}
	return m.Manager.AcquireLease(ctx, attrs)
}

// WatchLeases passes each event on to the backend, after route has seen it. Like upstream's, it closes receiver when ctx ends.
func (m mixedLeases) WatchLeases(ctx context.Context, receiver chan []lease.LeaseWatchResult) error {
	source := make(chan []lease.LeaseWatchResult)
	go func() {
		defer close(receiver)
		for results := range source {
			for _, result := range results {
				for i := range result.Events {
					if err := m.route(&result.Events[i]); err != nil {
						klog.Error(err) // the other nodes must not suffer from one
					}
				}
			}
			receiver <- results
		}
	}()
	return m.Manager.WatchLeases(ctx, source)
}

// route sets the plain route to another node, if the two need one. It replaces the tunnel's route in one step, so no packet finds none.
func (m mixedLeases) route(e *lease.Event) error {
	peer := &e.Lease.Attrs
	if peer.PublicIP.String() == m.address || m.backend != directBackend && peer.BackendType != directBackend {
		return nil
	}
	peer.BackendType = directBackend // upstream's host-gw keeps the route from now on, and its VXLAN leaves it alone
	route := &netlink.Route{Dst: e.Lease.Subnet.ToIPNet(), Gw: peer.PublicIP.ToIP(), LinkIndex: m.link}
	var err error
	switch {
	case e.Type == lease.EventAdded:
		err = netlink.RouteReplace(route)
	case m.backend != directBackend:
		err = netlink.RouteDel(route)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("route to %s via %s: %w", route.Dst, route.Gw, err)
	}
	return nil
}

// removeTunnel deletes the VXLAN device, unless the route to one of peers still leads through it.
func removeTunnel(peers []peer) error {
	tunnel, err := findLink(tunnelName)
	if err != nil || tunnel == nil {
		return err
	}
	routes, err := netlink.RouteList(tunnel, netlink.FAMILY_V4)
	if err != nil {
		return fmt.Errorf("routes through %s: %w", tunnelName, err)
	}
	for _, r := range routes {
		if slices.ContainsFunc(peers, func(p peer) bool { return p.pods == r.Dst.String() }) {
			return nil
		}
	}
	if err := netlink.LinkDel(tunnel); err != nil {
		return fmt.Errorf("delete %s: %w", tunnelName, err)
	}
	klog.Infof("deleted %s: no node uses VXLAN any more", tunnelName)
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
