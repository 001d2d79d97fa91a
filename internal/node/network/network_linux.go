// Package network tests and changes the machine's networking: path MTU, pod connectivity, CNI configuration, conntrack
// entries and the virtual IP address.
package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/distro/kube/netdump"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

const (
	ourNetwork    = "10-slipway.conflist" // what the pod network's agent writes
	ourIPAMDir    = layout.PodAddresses
	otherIPAMDirs = "/var/lib/cni/networks" // the default of the host-local plugin
	inFlight      = 3 * time.Second         // a pod that is being given its address by the network before
	retiredHint   = ".replaced-by-slipway"
)

// Adopt renames all other CNI configurations, so that containerd uses Slipway's network for new pods. Running pods keep
// their addresses: it copies their allocations first, so that none is given out twice. It locks the machine, and is
// idempotent.
func Adopt(ctx context.Context, m machine.Machine) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	before, err := otherNetworks(m)
	if err != nil || len(before) == 0 {
		return err
	}
	if _, err := os.Stat(m.Path(layout.PodNetworks, ourNetwork)); err != nil {
		return fmt.Errorf("the pod network's agent has not configured this machine yet: %w", err)
	}
	copyAll := func() error {
		for _, name := range before {
			if err := copyAllocations(m, name); err != nil {
				return err
			}
		}
		return nil
	}
	if err := copyAll(); err != nil {
		return err
	}
	for path := range before {
		if err := durable.Rename(path, path+retiredHint); err != nil {
			return err
		}
		m.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: "network", Message: filepath.Base(path) + " is no longer used"})
	}
	select { // let pods that started with the old configuration get their addresses
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(inFlight):
	}
	return copyAll()
}

// otherNetworks are the names of the networks that containerd would take before ours, by the file that says so.
func otherNetworks(m machine.Machine) (map[string]string, error) {
	list, err := os.ReadDir(m.Path(layout.PodNetworks))
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	out := map[string]string{}
	for _, e := range list {
		known := slices.Contains([]string{".conf", ".conflist", ".json"}, filepath.Ext(e.Name()))
		if !known || e.Name() == ourNetwork {
			continue
		}
		path := m.Path(layout.PodNetworks, e.Name())
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		var network struct {
			Name string `json:"name"`
		}
		if err := json.Unmarshal(text, &network); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		out[path] = network.Name
	}
	return out, nil
}

// copyAllocations copies the address allocations of the named network to Slipway's. Each is a file that is named after
// the address:
// https://github.com/containernetworking/plugins/blob/v1.9.1/plugins/ipam/host-local/backend/disk/backend.go
func copyAllocations(m machine.Machine, name string) error {
	if name == "" || strings.ContainsAny(name, "/") {
		return fmt.Errorf("a network is called %q", name)
	}
	list, err := os.ReadDir(m.Path(otherIPAMDirs, name))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	if err := os.MkdirAll(m.Path(ourIPAMDir), 0o755); err != nil {
		return err
	}
	for _, e := range list {
		if e.Name() == "lock" || e.IsDir() {
			continue
		}
		text, err := os.ReadFile(m.Path(otherIPAMDirs, name, e.Name()))
		if errors.Is(err, fs.ErrNotExist) { // its pod has ended meanwhile
			continue
		}
		if err != nil {
			return err
		}
		w, err := os.OpenFile(m.Path(ourIPAMDir, e.Name()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if errors.Is(err, fs.ErrExist) {
			continue
		}
		if err != nil {
			return err
		}
		_, err = w.Write(text)
		if err := errors.Join(err, w.Close()); err != nil {
			return err
		}
	}
	return nil
}

// DeleteStaleConntrack deletes the conntrack entries of TCP connections to the Service range that began before kube-proxy
// had rules, and returns how many. The kernel would keep them for two minutes and misroute every retry. kube-proxy does
// this for UDP only.
func DeleteStaleConntrack(_ context.Context, _ machine.Machine, services netip.Prefix) (uint, error) {
	family := netlink.InetFamily(nl.GetIPFamily(services.Addr().AsSlice()))
	n, err := netdump.Retry(func() (uint, error) {
		return netlink.ConntrackDeleteFilters(netlink.ConntrackTable, family, untranslated{services})
	})
	if err != nil {
		return n, fmt.Errorf("delete conntrack entries for %s: %w", services, err)
	}
	return n, nil
}

type untranslated struct{ services netip.Prefix }

func (u untranslated) MatchConntrackFlow(flow *netlink.ConntrackFlow) bool {
	tcp, isTCP := flow.ProtoInfo.(*netlink.ProtoInfoTCP)
	to, ok := netip.AddrFromSlice(flow.Forward.DstIP)
	return isTCP && ok && tcp.State == nl.TCP_CONNTRACK_SYN_SENT && u.services.Contains(to.Unmap()) &&
		flow.Reverse.SrcIP.Equal(flow.Forward.DstIP)
}

// IsClusterChain reports whether name is that of a firewall chain which kube-proxy, the kubelet or a network plugin
// creates in a shared table.
func IsClusterChain(name string) bool {
	return slices.ContainsFunc([]string{"KUBE-", "CNI-", "FLANNEL-"},
		func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// IsClusterTable reports whether name is that of an nftables table which belongs entirely to kube-proxy, the pod
// network, a CNI plugin or Slipway.
func IsClusterTable(name string) bool {
	return strings.HasPrefix(name, "flannel-") ||
		slices.Contains([]string{"kube-proxy", "slipway-policies", "cni_hostport", "cni_plugins_masquerade"}, name) ||
		name == string(node.RestrictTable)
}

// serviceRouteMetric lets any route of the owner's to the same range win.
const serviceRouteMetric = 4096

// AddServiceRoute adds a route to the service range through the named interface, or replaces it. Without any route to
// an address, connect fails before kube-proxy's rules see a packet. Those rules choose the real way.
func AddServiceRoute(services netip.Prefix, device string) error {
	route, err := findServiceRoute(services, device)
	if err == nil {
		err = netlink.RouteReplace(route)
	}
	if err != nil {
		return fmt.Errorf("add the route to %s through %s: %w", services, device, err)
	}
	return nil
}

// DeleteServiceRoute undoes [AddServiceRoute]. A missing route is no error.
func DeleteServiceRoute(services netip.Prefix, device string) error {
	route, err := findServiceRoute(services, device)
	if err == nil {
		err = netlink.RouteDel(route)
	}
	if err != nil && !errors.Is(err, unix.ESRCH) {
		return fmt.Errorf("delete the route to %s through %s: %w", services, device, err)
	}
	return nil
}

func findServiceRoute(services netip.Prefix, device string) (*netlink.Route, error) {
	link, err := netlink.LinkByName(device)
	if err != nil {
		return nil, err
	}
	return &netlink.Route{
		Dst:       &net.IPNet{IP: services.Addr().AsSlice(), Mask: net.CIDRMask(services.Bits(), services.Addr().BitLen())},
		LinkIndex: link.Attrs().Index, Scope: netlink.SCOPE_LINK, Priority: serviceRouteMetric,
	}, nil
}

// yieldTimeout is longer than keepalived takes to react: two failed checks, a second apart.
const yieldTimeout = 15 * time.Second

// YieldAddress makes keepalived give up the virtual IP address for y.For, and waits up to 15 seconds until the address is
// gone. The request expires by itself. If y.For is 0, it lets the machine take the address again.
func YieldAddress(ctx context.Context, m machine.Machine, y node.YieldRequest) error {
	path := m.Path(y.File)
	if y.For == 0 {
		return machine.Ignore(fs.ErrNotExist, os.Remove(path))
	}
	until := strconv.FormatInt(time.Now().Add(y.For).Unix(), 10)
	if err := durable.WriteFile(path, []byte(until+"\n"), 0o644); err != nil {
		return err
	}
	err := wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, yieldTimeout, true, func(context.Context) (bool, error) {
		has, err := hasAddress(y.Address)
		return !has, err
	})
	if err != nil {
		return errors.Join(fmt.Errorf("the shared address %s has not moved to another machine: %w", y.Address, err),
			os.Remove(path))
	}
	return nil
}

func hasAddress(a netip.Addr) (bool, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return false, err
	}
	for _, is := range all {
		if p, err := netip.ParsePrefix(is.String()); err == nil && p.Addr() == a {
			return true, nil
		}
	}
	return false, nil
}
