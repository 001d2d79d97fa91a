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
	netutils "k8s.io/utils/net"
)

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
