package podnetwork

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
	"k8s.io/client-go/kubernetes"

	"github.com/slipway/slipway/distro/kube/policy"
)

const (
	// conflistName sorts first in the CNI directory, where container runtimes take the first file.
	conflistName = "10-slipway.conflist"
	// delegateName is the list with the node's settings, relative to the CNI directory. Only Slipway's plugin reads it.
	delegateName = "slipway.d/node.conflist"
	networkName  = "slipway"
	cniVersion   = "1.0.0"
)

// conflist is a CNI network configuration list:
// https://github.com/containernetworking/cni/blob/v1.3.0/SPEC.md#configuration-format
type conflist struct {
	CNIVersion string `json:"cniVersion"`
	Name       string `json:"name"`
	Plugins    []any  `json:"plugins"`

	// PolicySocket lets new pods wait for the enforcer. It is a field of Slipway's plugin.
	PolicySocket string `json:"policySocket,omitempty"`
}

// ownPlugin is the configuration of distro/cni/network.
type ownPlugin struct {
	Type         string          `json:"type"`
	Capabilities map[string]bool `json:"capabilities"`
	DelegateFile string          `json:"delegateFile"`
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

// writeConflist gives new pods the network of list. dir is the CNI directory, and has the same path on the machine.
//
// The runtime's file only names the file with list. So it never changes, and a copy of it stays right: Multus makes one.
func writeConflist(dir string, list conflist) error {
	plugin := ownPlugin{Type: pluginName, Capabilities: map[string]bool{"portMappings": true}, DelegateFile: filepath.Join(dir, delegateName)}
	if err := list.write(plugin.DelegateFile); err != nil {
		return err
	}
	return conflist{CNIVersion: cniVersion, Name: networkName, Plugins: []any{plugin}}.write(filepath.Join(dir, conflistName))
}

// write replaces the file at path, whole or not at all. It leaves an equal file alone, because the runtime reloads its
// network on any change.
func (l conflist) write(path string) error {
	text, err := json.MarshalIndent(l, "", "  ")
	if err != nil {
		return fmt.Errorf("encode CNI configuration: %w", err)
	}
	text = append(text, '\n')
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, text) {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return fmt.Errorf("directory for CNI configuration: %w", err)
	}
	if err := renameio.WriteFile(path, text, 0o644, renameio.IgnoreUmask()); err != nil {
		return fmt.Errorf("CNI configuration: %w", err)
	}
	return nil
}

// The last three paths are the same in the pod and on the machine.
const (
	pluginName   = "slipway-cni"
	cniPrograms  = "/opt/cni/bin"
	cniResults   = "/var/lib/cni/results"
	policySocket = "/run/flannel/policies/socket"
)

// withPolicies makes new pods wait for the enforcer.
func (l conflist) withPolicies(enforced bool) conflist {
	if enforced {
		l.PolicySocket = policySocket
	}
	return l
}

// preparePolicies returns what enforces NetworkPolicies, or what ends that if they are turned off. The node is not ready while the enforcer is not.
func preparePolicies(o options, client kubernetes.Interface, state *health) (run func(context.Context) error) {
	if !o.policies {
		return policy.Remove
	}
	enforcer := policy.New(client, policy.Options{
		Node: o.nodeName, Bridge: podBridge, Results: cniResults, Socket: policySocket, PodRange: state.podRange.Load,
	})
	state.policies = enforcer.Ready
	return enforcer.Run
}

// installPlugin copies the plugin from the image to the machine, with the nft that it gives to portmap. This way a node
// never has a CNI configuration without its plugin, in whichever order nodes and the DaemonSet are upgraded. Without the
// plugin, pods could neither start nor end. image is the root of the image, and to the directory of the CNI plugins.
func installPlugin(image, to string) error {
	if err := installProgram(filepath.Join(image, "/usr/sbin/nft"), filepath.Join(to, pluginName+".d")); err != nil {
		return err
	}
	return installProgram(filepath.Join(image, "/usr/local/bin", pluginName), to)
}

// installProgram copies the executable at from into dir, whole or not at all.
func installProgram(from, dir string) error {
	program, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, filepath.Base(from))
	if old, err := os.ReadFile(path); err == nil && bytes.Equal(old, program) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return renameio.WriteFile(path, program, 0o755, renameio.WithTempDir(dir), renameio.IgnoreUmask())
}
