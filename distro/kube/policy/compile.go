package policy

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/bits"
	"net/netip"
	"slices"

	"go4.org/netipx"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	netutils "k8s.io/utils/net"
	"k8s.io/utils/ptr"
)

// compiler compiles the policies of one namespace. It pays the budget before it does any work or adds any output.
type compiler struct {
	*resolver
	namespace string
	local     []endpoint // of the namespace, on this node
	budget    *budget
	paid      sets.Set[string] // the keys of the sets that the namespace has paid for

	problems     int
	firstProblem string
}

func newCompiler(shared *resolver, namespace string, local []endpoint, b *budget) *compiler {
	return &compiler{resolver: shared, namespace: namespace, local: local, budget: b, paid: sets.New[string]()}
}

// compile cannot fail, or one user's policy would stop the rules of all. What cannot be understood, or is over budget, allows nothing.
func compile(now snapshot, all []endpoint) rules {
	shared := newResolver(now.namespaces, all)
	r := rules{isolated: map[direction]map[netip.Addr][]*policy{ingress: {}, egress: {}}, warnings: map[string]string{}}
	local := map[string][]endpoint{}
	for _, e := range all {
		if e.local {
			local[e.namespace], r.local = append(local[e.namespace], e), append(r.local, e.address)
		}
	}
	policies := map[string][]*networkingv1.NetworkPolicy{}
	for _, np := range now.policies {
		if len(local[np.Namespace]) > 0 {
			policies[np.Namespace] = append(policies[np.Namespace], np)
		}
	}
	node := reserve{size: clusterSize{len(shared.all), len(now.namespaces)}}
	for _, name := range namespacesByAge(policies, now.namespaces) {
		c := newCompiler(shared, name, local[name], node.open(len(local[name])))
		slices.SortFunc(policies[name], oldestFirst)
		c.addPolicies(r, policies[name])
		node.settle(c.budget)
		if c.problems > 0 {
			r.warnings[name] = fmt.Sprintf("parts left out: %d, the first in %s", c.problems, c.firstProblem)
		}
	}
	return r
}

// oldestFirst keeps a new object from taking the budget of an old one.
func oldestFirst[T metav1.Object](a, b T) int {
	return cmp.Or(a.GetCreationTimestamp().Compare(b.GetCreationTimestamp().Time), cmp.Compare(a.GetName(), b.GetName()))
}

// namespacesByAge returns the keys of policies, oldest first. Namespaces that are not known yet come last.
func namespacesByAge(policies map[string][]*networkingv1.NetworkPolicy, known []*corev1.Namespace) (names []string) {
	left := maps.Clone(policies)
	known = slices.DeleteFunc(slices.Clone(known), func(n *corev1.Namespace) bool { return policies[n.Name] == nil })
	slices.SortFunc(known, oldestFirst)
	for _, n := range known {
		names = append(names, n.Name)
		delete(left, n.Name)
	}
	return append(names, slices.Sorted(maps.Keys(left))...)
}

// addPolicies adds the isolated pods of the namespace to r.
// If it is unknown whether a policy selects a pod, the policy isolates it and allows nothing.
func (c *compiler) addPolicies(r rules, policies []*networkingv1.NetworkPolicy) {
	isolatesAll := map[direction]bool{} // has the directions that any policy limits
	for _, np := range policies {
		selected, err := c.selectLocal(&np.Spec.PodSelector)
		if err != nil {
			c.report(np, "its podSelector, so all pods are isolated", err)
		}
		for _, d := range directionsOf(np) {
			isolatesAll[d] = isolatesAll[d] || err != nil
			if len(selected) == 0 {
				continue
			}
			p := c.policy(np, d, len(selected))
			for _, address := range selected {
				list := r.isolated[d][address]
				if len(p.allowances) > 0 {
					list = append(list, p)
				}
				r.isolated[d][address] = list
			}
		}
	}
	for d, all := range isolatesAll {
		for _, e := range c.local {
			if _, done := r.isolated[d][e.address]; !done && (all || e.pod == nil) {
				r.isolated[d][e.address] = nil
			}
		}
	}
}

// directionsOf returns the directions that np limits, each one once.
func directionsOf(np *networkingv1.NetworkPolicy) (out []direction) {
	for _, kind := range np.Spec.PolicyTypes {
		d := ingress
		if kind == networkingv1.PolicyTypeEgress {
			d = egress
		}
		out = append(out, d)
	}
	return slices.Compact(out) // the API allows at most two
}

// selectLocal returns the addresses of the namespace's pods on this node that s selects.
func (c *compiler) selectLocal(s *metav1.LabelSelector) (selected []netip.Addr, err error) {
	if err := c.budget.spend(cost{steps: matchSteps(s) * (parseSteps + len(c.local))}); err != nil {
		return nil, err
	}
	selector, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		return nil, err
	}
	for _, e := range c.local {
		if e.pod != nil && selector.Matches(labels.Set(e.pod.Labels)) {
			selected = append(selected, e.address)
		}
	}
	return selected, nil
}

// policy compiles one direction of np, which selects that many addresses. It leaves out the rules, peers and ports that do not fit the budget.
func (c *compiler) policy(np *networkingv1.NetworkPolicy, d direction, selected int) *policy {
	p := &policy{name: np.Namespace + "/" + np.Name}
	for peers, ports := range rulesOf(np, d) {
		if err := c.budget.spend(cost{steps: parseSteps + len(peers) + len(ports)}); err != nil {
			c.report(np, "the remaining rules", err)
			break
		}
		if err := c.budget.spend(allowanceCost(peers, ports, selected, len(p.allowances) == 0)); err != nil {
			c.report(np, "a rule", err)
			continue
		}
		a := allowance{anyPeer: len(peers) == 0, anyPort: len(ports) == 0}
		var blocks netipx.IPSetBuilder
		for _, peer := range peers {
			if err := c.addPeer(&a, &blocks, peer); err != nil {
				c.report(np, "a peer", err)
			}
		}
		if set, err := blocks.IPSet(); err != nil {
			c.report(np, "the ipBlocks of a rule", err)
		} else {
			a.blocks = *set
		}
		for _, port := range ports {
			if err := c.addPort(&a, d, port); err != nil {
				c.report(np, "a port", err)
			}
		}
		p.allowances = append(p.allowances, a)
		p.comparisons += 1 + len(a.groups) + bits.Len(uint(len(a.blocks.Ranges()))) + len(a.ranges) + len(a.named)
	}
	return p
}

// rulesOf yields the peers and the ports of each rule of one direction.
func rulesOf(np *networkingv1.NetworkPolicy, d direction) iter.Seq2[[]networkingv1.NetworkPolicyPeer, []networkingv1.NetworkPolicyPort] {
	return func(yield func([]networkingv1.NetworkPolicyPeer, []networkingv1.NetworkPolicyPort) bool) {
		if d == ingress {
			for _, rule := range np.Spec.Ingress {
				if !yield(rule.From, rule.Ports) {
					return
				}
			}
			return
		}
		for _, rule := range np.Spec.Egress {
			if !yield(rule.To, rule.Ports) {
				return
			}
		}
	}
}

// report records that a part of np is left out. Only the first one is described, so that a namespace cannot flood the log.
func (c *compiler) report(np *networkingv1.NetworkPolicy, part string, err error) {
	if c.problems++; c.problems == 1 {
		c.firstProblem = fmt.Sprintf("the policy %s (%s): %.500v", np.Name, part, err)
	}
}

// addPeer adds an entry of from or to: an ipBlock to blocks, and selectors to a. It adds nothing if it fails.
func (c *compiler) addPeer(a *allowance, blocks *netipx.IPSetBuilder, peer networkingv1.NetworkPolicyPeer) error {
	switch {
	case peer.IPBlock != nil:
		b, err := parseBlock(peer.IPBlock)
		if err == nil {
			blocks.AddSet(b)
		}
		return err
	case peer.PodSelector == nil && peer.NamespaceSelector == nil:
		return errors.New("it is of a kind that this version does not know")
	}
	g, err := c.group(peer)
	if err == nil {
		a.groups = append(a.groups, g)
	}
	return err
}

// group returns the pods that the selectors of peer choose.
func (c *compiler) group(peer networkingv1.NetworkPolicyPeer) (group, error) {
	podSelector := cmp.Or(peer.PodSelector, &metav1.LabelSelector{})
	podSteps, namespaceSteps := matchSteps(podSelector), matchSteps(peer.NamespaceSelector)
	if err := c.budget.spend(cost{steps: parseSteps * (podSteps + namespaceSteps)}); err != nil {
		return group{}, err
	}
	pods, err := metav1.LabelSelectorAsSelector(podSelector)
	if err != nil {
		return group{}, err
	}
	key, chosen := fmt.Sprintf("pods {%s} in %s", pods, c.namespace), []string{c.namespace}
	if peer.NamespaceSelector != nil {
		namespaces, err := metav1.LabelSelectorAsSelector(peer.NamespaceSelector)
		if err != nil {
			return group{}, err
		}
		key = fmt.Sprintf("pods {%s} in {%s}", pods, namespaces)
		if c.paid.Has(key) {
			return group{key, c.groups[key].members}, nil
		}
		if err := c.budget.spend(cost{steps: namespaceSteps * len(c.namespaces)}); err != nil {
			return group{}, err
		}
		chosen = nil
		for _, n := range c.namespaces {
			if namespaces.Matches(labels.Set(n.Labels)) {
				chosen = append(chosen, n.Name)
			}
		}
	}
	candidates := 0
	for _, name := range chosen {
		candidates += len(c.endpoints[name])
	}
	addresses, err := resolve(c, c.groups, key, podSteps*candidates, func() (found []netip.Addr) {
		for _, name := range chosen {
			for _, e := range c.endpoints[name] {
				if pods.Matches(labels.Set(e.pod.Labels)) {
					found = append(found, e.address)
				}
			}
		}
		return found
	})
	return group{key, addresses}, err
}

// parseBlock returns what is left of a block without its exceptions.
func parseBlock(block *networkingv1.IPBlock) (*netipx.IPSet, error) {
	var left netipx.IPSetBuilder
	cidr, err := parsePrefix(block.CIDR)
	if err != nil {
		return nil, err
	}
	left.AddPrefix(cidr)
	for _, text := range block.Except {
		except, err := parsePrefix(text)
		if err != nil {
			return nil, err
		}
		left.RemovePrefix(except)
	}
	return left.IPSet()
}

// parsePrefix reads all that the API ever accepted, such as 010.0.0.1/8.
func parsePrefix(text string) (netip.Prefix, error) {
	_, network, err := netutils.ParseCIDRSloppy(text)
	if err != nil {
		return netip.Prefix{}, err
	}
	return netip.ParsePrefix(network.String())
}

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

// resolver holds what the compilers of all namespaces share: the cluster's pods, and the sets that were made of them.
type resolver struct {
	namespaces []*corev1.Namespace
	all        []endpoint            // without pods that the API does not have
	endpoints  map[string][]endpoint // the same, by namespace
	groups     map[string]resolved[netip.Addr]
	named      map[string]resolved[netip.AddrPort]
}

func newResolver(namespaces []*corev1.Namespace, all []endpoint) *resolver {
	r := &resolver{
		namespaces: namespaces, endpoints: map[string][]endpoint{},
		groups: map[string]resolved[netip.Addr]{}, named: map[string]resolved[netip.AddrPort]{},
	}
	for _, e := range all {
		if e.pod != nil {
			r.all, r.endpoints[e.namespace] = append(r.all, e), append(r.endpoints[e.namespace], e)
		}
	}
	return r
}

// resolved is the set for a selector or a named port.
type resolved[T comparable] struct {
	members sets.Set[T]
	size    int // what each namespace pays for; two pods with one address count twice
}

// resolve pays for the set with that key and returns it. It calls find, which takes that many steps, unless the set is in cache.
// A namespace pays the same for a set that another one has made, so its rules do not depend on the other's policies.
func resolve[T comparable](c *compiler, cache map[string]resolved[T], key string, findSteps int, find func() []T) (sets.Set[T], error) {
	set, cached := cache[key]
	if c.paid.Has(key) {
		return set.members, nil
	}
	if err := c.budget.spend(cost{steps: findSteps}); err != nil {
		return nil, err
	}
	var found []T
	if !cached {
		found = find()
		set.size = len(found)
	}
	if err := c.budget.spend(cost{nftElements: set.size}); err != nil {
		return nil, err
	}
	if cached {
		c.budget.reused.add(cost{steps: findSteps, nftElements: set.size})
	} else {
		set.members = sets.New(found...)
		cache[key] = set
	}
	c.paid.Insert(key)
	return set.members, nil
}
