package podnetwork

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coreos/go-iptables/iptables"
	"github.com/google/renameio/v2"
	"golang.org/x/sys/unix"
	"sigs.k8s.io/knftables"

	"github.com/slipway/slipway/distro/kube/subnetlease"
)

// netConf is the part of upstream's net-conf.json that this program supports. A family is on if it has a range.
type netConf struct {
	Network, IPv6Network netip.Prefix
	EnableNFTables       bool
	Backend              struct {
		Type          string
		VNI           int
		DirectRouting bool
	}
	NoMasquerade []netip.Prefix // those of the two ranges that the network routes; upstream lacks this field
}

// loadNetConf reads and checks net-conf.json.
func loadNetConf(path string) (*netConf, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("network configuration: %w", err)
	}
	config := new(netConf)
	config.Backend.VNI = subnetlease.VNI
	if err = json.Unmarshal(text, config); err == nil {
		err = config.check()
	}
	if err != nil {
		return nil, fmt.Errorf("network configuration %s: %w", path, err)
	}
	config.Network, config.IPv6Network = config.Network.Masked(), config.IPv6Network.Masked()
	return config, nil
}

func (c *netConf) check() error {
	switch {
	case len(c.networks()) == 0:
		return errors.New(`no Network, the range of all pods: "Network": "10.244.0.0/16"`)
	case c.Network.Addr().Is6() || c.IPv6Network.Addr().Is4():
		return errors.New("Network must be an IPv4 range, and IPv6Network an IPv6 range")
	case c.Backend.VNI != subnetlease.VNI || c.Backend.DirectRouting:
		return errors.New("leave VNI and DirectRouting out of Backend")
	case c.Backend.Type != subnetlease.VXLAN && c.Backend.Type != subnetlease.HostGW:
		return fmt.Errorf(`Backend Type is %q: choose "vxlan" or "host-gw"`, c.Backend.Type)
	}
	return nil
}

// networks returns the range of all pods in each family, IPv4 first.
func (c *netConf) networks() []netip.Prefix {
	return slices.DeleteFunc([]netip.Prefix{c.Network, c.IPv6Network}, func(p netip.Prefix) bool { return !p.IsValid() })
}

// family holds what differs between IPv4 and IPv6. The names of devices and tables are upstream's.
type family struct {
	name      string // as in /proc/sys/net
	af        int    // the kernel's number
	tunnel    string // the VXLAN device
	ipHeader  int    // bytes
	leastMTU  int    // every host takes packets of this size
	multicast string

	routeMetric, prefixMetric int // the kernel's defaults for a new route, and for the route of an address

	nftables knftables.Family
	iptables iptables.Protocol
}

var (
	ipv4 = family{
		name: "ipv4", af: unix.AF_INET, tunnel: "flannel.1", ipHeader: 20, leastMTU: 576, multicast: "224.0.0.0/4",
		nftables: knftables.IPv4Family, iptables: iptables.ProtocolIPv4,
	}
	ipv6 = family{
		name: "ipv6", af: unix.AF_INET6, tunnel: "flannel-v6.1", ipHeader: 40, leastMTU: 1280, multicast: "ff00::/8",
		routeMetric: 1024, prefixMetric: 256, nftables: knftables.IPv6Family, iptables: iptables.ProtocolIPv6,
	}
)

func familyOf(a netip.Addr) family {
	if a.Is6() {
		return ipv6
	}
	return ipv4
}

// table returns the name of flannel's table in nftables. Our rules replace those of a flannel that ran on the node before.
func (f family) table() string { return "flannel-" + f.name }

// checkedLine is in the subnet file of slipway-network, which checks leases.
const checkedLine = "SLIPWAY_LEASES_CHECKED=true\n"

// previous describes the last run of slipway-network or flannel since the machine started.
type previous struct {
	ran             bool
	network, subnet netip.Prefix // its IPv4 ranges
	unchecked       bool         // it was upstream's flannel, before a takeover; that accepts every lease
}

// writeSubnetFile writes upstream's subnet file, and adds checkedLine. subnets has the node's range in each network.
func writeSubnetFile(path string, config *netConf, subnets []netip.Prefix, mtu int) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	var text []byte
	for i, network := range config.networks() {
		key := "FLANNEL"
		if network.Addr().Is6() {
			key = "FLANNEL_IPV6"
		}
		text = fmt.Appendf(text, "%[1]s_NETWORK=%[2]s\n%[1]s_SUBNET=%[3]s\n", key, network, bridgeAddress(subnets[i]))
	}
	text = fmt.Appendf(text, "FLANNEL_MTU=%d\nFLANNEL_IPMASQ=%t\n%s", mtu, len(config.NoMasquerade) < len(subnets), checkedLine)
	return renameio.WriteFile(path, text, 0o644, renameio.WithTempDir(filepath.Dir(path)))
}

// readPrevious reads the subnet file of an earlier run. Without that file there are no old rules to find: /run is empty
// after a reboot, and so is the firewall.
func readPrevious(path string) previous {
	text, err := os.ReadFile(path)
	if err != nil {
		return previous{}
	}
	was := previous{ran: true, unchecked: !strings.Contains(string(text), checkedLine)}
	for _, line := range strings.Split(string(text), "\n") {
		key, value, _ := strings.Cut(line, "=")
		switch cidr, err := netip.ParsePrefix(value); {
		case err != nil || !cidr.Addr().Is4():
		case key == "FLANNEL_NETWORK":
			was.network = cidr.Masked()
		case key == "FLANNEL_SUBNET":
			was.subnet = cidr.Masked()
		}
	}
	return was
}
