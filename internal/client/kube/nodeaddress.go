package kube

import (
	"context"
	"fmt"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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

// CheckNodeAddress returns an error while the named Node has another internal address. A missing Node is no error.
func (c *Client) CheckNodeAddress(ctx context.Context, name string, address netip.Addr) error {
	n, err := c.Typed.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil
	case err == nil && InternalAddress(n) != address.Unmap():
		return fmt.Errorf("it has %s, not %s", InternalAddress(n), address)
	}
	return err
}
