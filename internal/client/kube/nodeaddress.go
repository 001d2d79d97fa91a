package kube

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
)

// InternalAddress returns the first internal address of n. It returns the zero value if there is none, or if no machine
// can have it. The node's kubelet chooses the address.
func InternalAddress(n *corev1.Node) netip.Addr {
	for _, a := range n.Status.Addresses {
		if a.Type != corev1.NodeInternalIP {
			continue
		}
		if address, err := netip.ParseAddr(a.Address); err == nil && address.IsGlobalUnicast() && address.Zone() == "" {
			return address.Unmap()
		}
		break
	}
	return netip.Addr{}
}
