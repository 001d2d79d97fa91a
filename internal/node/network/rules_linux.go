package network

import (
	"slices"
	"strings"
)

// OurChain reports whether kube-proxy, the kubelet or a network plugin has made a chain, in a table that is iptables' or the owner's.
func OurChain(name string) bool {
	return slices.ContainsFunc([]string{"KUBE-", "CNI-", "FLANNEL-"}, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// OurTable reports whether a table of nftables is wholly kube-proxy's, the pod network's or portmap's.
func OurTable(name string) bool {
	return strings.HasPrefix(name, "flannel-") || slices.Contains([]string{"kube-proxy", "slipway-policies", "cni_hostport", "cni_plugins_masquerade"}, name)
}
