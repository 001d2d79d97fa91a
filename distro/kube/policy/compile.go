package policy

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"math/bits"
	"net/netip"
	"slices"

	"go4.org/netipx"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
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
