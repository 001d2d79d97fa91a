package policy

import (
	"cmp"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

// addPort adds an entry of ports. It adds nothing if it fails.
func (c *compiler) addPort(a *allowance, d direction, port networkingv1.NetworkPolicyPort) error {
	name := ptr.Deref(port.Protocol, corev1.ProtocolTCP)
	protocol, known := map[corev1.Protocol]uint8{
		corev1.ProtocolTCP: unix.IPPROTO_TCP, corev1.ProtocolUDP: unix.IPPROTO_UDP, corev1.ProtocolSCTP: unix.IPPROTO_SCTP,
	}[name]
	switch {
	case !known:
		return fmt.Errorf("unknown protocol %q", name)
	case port.Port == nil:
		a.ranges = append(a.ranges, portRange{protocol, 0, math.MaxUint16})
	case port.Port.Type == intstr.Int:
		a.ranges = append(a.ranges, portRange{protocol, uint16(port.Port.IntVal), uint16(ptr.Deref(port.EndPort, port.Port.IntVal))})
	default:
		key, pods := fmt.Sprintf("%s %s %s", d, name, port.Port.StrVal), c.all
		if d == ingress { // the port is that of a selected pod
			key, pods = key+" in "+c.namespace, c.local
		}
		found, err := resolve(c, c.named, key, 2*len(pods), func() []netip.AddrPort {
			return targets(pods, corev1.ContainerPort{Name: port.Port.StrVal, Protocol: name})
		})
		if err != nil {
			return err
		}
		a.named = append(a.named, namedPort{key, protocol, found})
	}
	return nil
}

// targets returns the ports of pods that have the name and the protocol of want.
func targets(pods []endpoint, want corev1.ContainerPort) (out []netip.AddrPort) {
	for _, e := range pods {
		if e.pod == nil {
			continue
		}
		ports := e.pod.Spec.Containers[0].Ports
		first, _ := slices.BinarySearchFunc(ports, want, byName)
		for _, p := range ports[first:min(first+maxPortsPerName, len(ports))] {
			if byName(p, want) == 0 {
				out = append(out, netip.AddrPortFrom(e.address, uint16(p.ContainerPort)))
			}
		}
	}
	return out
}

// byName is the order of the ports of a trimmed pod.
func byName(a, b corev1.ContainerPort) int {
	return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Protocol, b.Protocol))
}
