package kube

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// InternalAddresses returns the first internal address of n in each IP family, the primary one first. The list ends
// before an address that no machine can have. The node's kubelet chooses the addresses.
func InternalAddresses(n *corev1.Node) (out []netip.Addr) {
	for _, a := range n.Status.Addresses {
		if a.Type != corev1.NodeInternalIP {
			continue
		}
		address, err := netip.ParseAddr(a.Address)
		if err != nil || !address.IsGlobalUnicast() || address.Zone() != "" {
			break
		}
		if address = address.Unmap(); len(out) == 0 || len(out) == 1 && out[0].Is4() != address.Is4() {
			out = append(out, address)
		}
	}
	return out
}

// CheckNodeAddress returns an error while the named Node has another internal address. A missing Node is no error.
func (c *Client) CheckNodeAddress(ctx context.Context, name string, address netip.Addr) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err == nil && slices.Index(InternalAddresses(n), address.Unmap()) != 0:
		return fmt.Errorf("it has %s, not %s", InternalAddresses(n), address)
	}
	return err
}
