package flannel

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"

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
