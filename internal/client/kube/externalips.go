package kube

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	netutils "k8s.io/utils/net"
)

// ExternalIP is one address in the externalIPs of a Service.
type ExternalIP struct {
	Service string // namespace/name
	Address netip.Addr
	Ports   []string // such as "80/TCP"
	OfNode  bool     // a Node reports this address as its own
}

// String returns the Service, the address and the ports, for messages.
func (e ExternalIP) String() string {
	return fmt.Sprintf("%s at %s (%s)", e.Service, e.Address, strings.Join(e.Ports, ", "))
}

// ExternalIPs returns the externalIPs of all Services.
func (c *Client) ExternalIPs(ctx context.Context) (all []ExternalIP, err error) {
	services, err := c.Typed.CoreV1().Services(metav1.NamespaceAll).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list the Services: %w", err)
	}
	services.Items = slices.DeleteFunc(services.Items, func(s corev1.Service) bool { return len(s.Spec.ExternalIPs) == 0 })
	if len(services.Items) == 0 {
		return nil, nil
	}
	nodes, err := c.nodes(ctx)
	if err != nil {
		return nil, err
	}
	ofNode := map[string]bool{}
	for _, n := range nodes {
		for _, a := range n.Status.Addresses {
			ofNode[a.Address] = true
		}
	}
	for _, s := range services.Items {
		var ports []string
		for _, p := range s.Spec.Ports {
			ports = append(ports, fmt.Sprintf("%d/%s", p.Port, p.Protocol))
		}
		for _, text := range s.Spec.ExternalIPs {
			if a, ok := netip.AddrFromSlice(netutils.ParseIPSloppy(text)); ok { // as kube-proxy reads it
				all = append(all, ExternalIP{s.Namespace + "/" + s.Name, a.Unmap(), ports, ofNode[a.Unmap().String()]})
			}
		}
	}
	return all, nil
}
