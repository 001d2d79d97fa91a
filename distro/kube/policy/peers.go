package policy

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"

	"go4.org/netipx"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/sets"
	netutils "k8s.io/utils/net"
)

// addPeer adds an entry of from or to, of a policy in that namespace.
func (c compiler) addPeer(a *allowance, namespace string, peer networkingv1.NetworkPolicyPeer) error {
	switch {
	case peer.IPBlock != nil:
		b, err := parseBlock(peer.IPBlock)
		if err == nil {
			a.blocks = append(a.blocks, b...)
		}
		return err
	case peer.PodSelector == nil && peer.NamespaceSelector == nil:
		return errors.New("it is of a kind that this version does not know")
	}
	g, err := c.group(namespace, peer)
	if err == nil {
		a.groups = append(a.groups, g)
	}
	return err
}

func (c compiler) group(own string, peer networkingv1.NetworkPolicyPeer) (group, error) {
	pods, err := metav1.LabelSelectorAsSelector(cmp.Or(peer.PodSelector, &metav1.LabelSelector{}))
	if err != nil {
		return group{}, err
	}
	namespaces, err := metav1.LabelSelectorAsSelector(peer.NamespaceSelector) // nil matches nothing
	if err != nil {
		return group{}, err
	}
	key, chosen := fmt.Sprintf("pods {%s} in %s", pods, own), []string{own}
	if peer.NamespaceSelector != nil {
		key, chosen = fmt.Sprintf("pods {%s} in {%s}", pods, namespaces), nil
	}
	if g, done := c.groups[key]; done {
		return g, nil
	}
	for _, n := range c.namespaces {
		if namespaces.Matches(labels.Set(n.Labels)) {
			chosen = append(chosen, n.Name)
		}
	}
	g := group{key, sets.New[netip.Addr]()}
	for _, name := range chosen {
		for _, e := range c.endpoints[name] {
			if pods.Matches(labels.Set(e.pod.Labels)) {
				g.addresses.Insert(e.address)
			}
		}
	}
	c.groups[key] = g
	return g, nil
}

// parseBlock returns what is left of a block without its exceptions.
func parseBlock(block *networkingv1.IPBlock) ([]netipx.IPRange, error) {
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
	set, err := left.IPSet()
	return set.Ranges(), err
}

// parsePrefix reads all that the API ever accepted, such as 010.0.0.1/8.
func parsePrefix(text string) (netip.Prefix, error) {
	_, network, err := netutils.ParseCIDRSloppy(text)
	if err != nil {
		return netip.Prefix{}, err
	}
	return netip.ParsePrefix(network.String())
}
