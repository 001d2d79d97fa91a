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
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
)

// compiler resolves selectors and names of ports, each one once.
type compiler struct {
	namespaces []*corev1.Namespace
	endpoints  map[string][]endpoint // by namespace
	groups     map[string]group
	named      map[string]namedPort
	spent      map[string]int // of each namespace's budget
}

// compile cannot fail, or one user's policy would stop the rules of all. What cannot be understood allows nothing.
func compile(now snapshot, all []endpoint) rules {
	c := compiler{namespaces: now.namespaces, endpoints: map[string][]endpoint{}, groups: map[string]group{}, named: map[string]namedPort{}, spent: map[string]int{}}
	r := rules{isolated: map[direction]map[netip.Addr][]*policy{ingress: {}, egress: {}}}
	local := map[string][]endpoint{}
	for _, e := range all {
		if e.pod != nil {
			c.endpoints[e.namespace] = append(c.endpoints[e.namespace], e)
		}
		if e.local {
			local[e.namespace], r.local = append(local[e.namespace], e), append(r.local, e.address)
		}
	}
	oldestFirst := func(a, b *networkingv1.NetworkPolicy) int { // so a new policy does not take an old one's budget
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	}
	for _, np := range slices.SortedFunc(slices.Values(now.policies), oldestFirst) {
		selector, err := metav1.LabelSelectorAsSelector(&np.Spec.PodSelector)
		if err != nil {
			klog.Warningf("NetworkPolicy %s/%s isolates all pods of its namespace: %v", np.Namespace, np.Name, err)
		}
		for _, kind := range np.Spec.PolicyTypes {
			d := ingress
			if kind == networkingv1.PolicyTypeEgress {
				d = egress
			}
			var compiled *policy
			for _, e := range local[np.Namespace] {
				policies := r.isolated[d][e.address]
				switch {
				case err != nil || e.pod == nil: // the policy may be meant for this pod
					r.isolated[d][e.address] = policies
				case selector.Matches(labels.Set(e.pod.Labels)):
					if compiled == nil {
						compiled = c.policy(np, d)
					}
					if len(compiled.allowances) > 0 {
						policies = append(policies, compiled)
					}
					r.isolated[d][e.address] = policies
				}
			}
		}
	}
	return r
}

func (c compiler) policy(np *networkingv1.NetworkPolicy, d direction) *policy {
	p := &policy{name: np.Namespace + "/" + np.Name}
	leftOut := 0
	allow := func(peers []networkingv1.NetworkPolicyPeer, ports []networkingv1.NetworkPolicyPort) {
		if !c.afford(np.Namespace, cost(peers, ports)) {
			leftOut++
			return
		}
		a := allowance{anyPeer: len(peers) == 0, anyPort: len(ports) == 0}
		for _, peer := range peers {
			if err := c.addPeer(&a, np.Namespace, peer); err != nil {
				klog.Warningf("NetworkPolicy %s: a peer is left out: %v", p.name, err)
			}
		}
		for _, port := range ports {
			c.addPort(&a, d, port)
		}
		p.allowances = append(p.allowances, a)
	}
	if d == ingress {
		for _, rule := range np.Spec.Ingress {
			allow(rule.From, rule.Ports)
		}
	} else {
		for _, rule := range np.Spec.Egress {
			allow(rule.To, rule.Ports)
		}
	}
	if leftOut > 0 {
		klog.Warningf("NetworkPolicy %s: %d %s rules allow nothing, because the policies of this namespace are too large: use fewer peers and ports", p.name, leftOut, d)
	}
	return p
}

func (c compiler) addPort(a *allowance, d direction, port networkingv1.NetworkPolicyPort) {
	name := ptr.Deref(port.Protocol, corev1.ProtocolTCP)
	protocol, known := map[corev1.Protocol]uint8{
		corev1.ProtocolTCP: unix.IPPROTO_TCP, corev1.ProtocolUDP: unix.IPPROTO_UDP, corev1.ProtocolSCTP: unix.IPPROTO_SCTP,
	}[name]
	switch {
	case !known:
		klog.Warningf("a port of a NetworkPolicy is left out: unknown protocol %q", name)
	case port.Port == nil:
		a.ranges = append(a.ranges, portRange{protocol, 0, math.MaxUint16})
	case port.Port.Type == intstr.Int:
		a.ranges = append(a.ranges, portRange{protocol, uint16(port.Port.IntVal), uint16(ptr.Deref(port.EndPort, port.Port.IntVal))})
	default:
		key := fmt.Sprintf("%s %s %s", d, name, port.Port.StrVal)
		if _, done := c.named[key]; !done {
			c.named[key] = namedPort{key, protocol, c.targets(d, name, port.Port.StrVal)}
		}
		a.named = append(a.named, c.named[key])
	}
}

// targets finds the ports of one name. Only this node's pods matter for ingress.
func (c compiler) targets(d direction, protocol corev1.Protocol, name string) sets.Set[netip.AddrPort] {
	out := sets.New[netip.AddrPort]()
	for _, endpoints := range c.endpoints {
		for _, e := range endpoints {
			for _, p := range e.pod.Spec.Containers[0].Ports {
				if p.Name == name && p.Protocol == protocol && (e.local || d == egress) {
					out.Insert(netip.AddrPortFrom(e.address, uint16(p.ContainerPort)))
				}
			}
		}
	}
	return out
}
