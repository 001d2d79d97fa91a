package flannel

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

const (
	// conflistName sorts first in the CNI directory, where container runtimes take the first file.
	conflistName = "10-slipway.conflist"
	networkName  = "slipway"
	cniVersion   = "1.0.0"
)

// conflist is a CNI network configuration list:
// https://github.com/containernetworking/cni/blob/v1.3.0/SPEC.md#configuration-format
type conflist struct {
	CNIVersion string `json:"cniVersion"`
	Name       string `json:"name"`
	Plugins    []any  `json:"plugins"`
}

type bridgePlugin struct {
	Type             string    `json:"type"`
	Bridge           string    `json:"bridge"`
	IsGateway        bool      `json:"isGateway"`
	IsDefaultGateway bool      `json:"isDefaultGateway"`
	IPMasq           bool      `json:"ipMasq"` // false: the traffic manager's rules do it for all pods
	HairpinMode      bool      `json:"hairpinMode"`
	ForceAddress     bool      `json:"forceAddress"` // a Node that was deleted comes back with another range
	MTU              int       `json:"mtu"`
	IPAM             localIPAM `json:"ipam"`
}

// localIPAM keeps its books in /run: no pod outlives a reboot, so neither may its address.
type localIPAM struct {
	Type    string         `json:"type"`
	DataDir string         `json:"dataDir"`
	Ranges  [][]addrsRange `json:"ranges"`
}

type addrsRange struct {
	Subnet   string `json:"subnet"`
	RangeEnd string `json:"rangeEnd,omitempty"`
}

type portmapPlugin struct {
	Type         string          `json:"type"`
	Capabilities map[string]bool `json:"capabilities"`
	SNAT         bool            `json:"snat"`
	Backend      string          `json:"backend"`
}

// newConflist describes this node's pods: a bridge with the node's range, and host ports. (The
// runtime gives every pod its loopback by itself.)
func newConflist(subnets []netip.Prefix, mtu int, nftables bool) conflist {
	var ranges [][]addrsRange
	for _, subnet := range subnets {
		ranges = append(ranges, []addrsRange{{Subnet: bridgeAddress(subnet).Masked().String()}})
	}
	return conflist{CNIVersion: cniVersion, Name: networkName, Plugins: []any{
		bridgePlugin{
			Type: "bridge", Bridge: "cni0", IsGateway: true, IsDefaultGateway: true,
			HairpinMode: true, ForceAddress: true, MTU: mtu,
			IPAM: localIPAM{Type: "host-local", DataDir: "/run/cni/networks", Ranges: ranges},
		},
		newPortmap(nftables),
	}}
}

func newPortmap(nftables bool) portmapPlugin {
	p := portmapPlugin{
		Type: "portmap", Capabilities: map[string]bool{"portMappings": true}, SNAT: true, Backend: "iptables",
	}
	if nftables {
		p.Backend = "nftables"
	}
	return p
}

// closedConflist returns a configuration with which no pod can start: its range ends at the gateway. Deleting the file
// instead would also keep pods from ending.
func closedConflist(subnets []netip.Prefix, nftables bool) conflist {
	list := newConflist(subnets, familyOf(subnets[len(subnets)-1].Addr()).leastMTU, nftables)
	list.Plugins[0].(bridgePlugin).IPAM.Ranges[0][0].RangeEnd = subnets[0].Addr().Next().String()
	return list
}

// writeConflist puts list into dir, whole or not at all, and leaves a file that already says so
// alone: the runtime reloads its network on any change there.
func writeConflist(dir string, list conflist) error {
	text, err := json.MarshalIndent(list, "", "  ")
	if err != nil {
		return fmt.Errorf("encode CNI configuration: %w", err)
	}
	text = append(text, '\n')
	path := filepath.Join(dir, conflistName)
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("directory for CNI configuration: %w", err)
	}
	if err := renameio.WriteFile(path, text, 0o644, renameio.IgnoreUmask()); err != nil {
		return fmt.Errorf("CNI configuration: %w", err)
	}
	return nil
}
