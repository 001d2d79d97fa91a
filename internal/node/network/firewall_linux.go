package network

import (
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node"
)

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
