package policy

import (
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// The API accepts policies that take nft minutes to load, and all pods of a node would wait for that. So the policies of each namespace have a
// budget on each node. docs/manual/policies.md names these numbers.
const (
	namespaceBudget = 10000
	setCost         = 5 // a selector or a named port; any other entry costs 1
)

// cost is what one rule of a policy takes of the budget.
func cost(peers []networkingv1.NetworkPolicyPeer, ports []networkingv1.NetworkPolicyPort) int {
	total := 1
	for _, peer := range peers {
		if peer.IPBlock == nil {
			total += setCost
		} else {
			total += 1 + len(peer.IPBlock.Except)
		}
	}
	for _, port := range ports {
		if port.Port != nil && port.Port.Type == intstr.String {
			total += setCost
		} else {
			total++
		}
	}
	return total
}

// afford takes from a namespace's budget, if so much is left.
func (c compiler) afford(namespace string, cost int) bool {
	if c.spent[namespace]+cost > namespaceBudget {
		return false
	}
	c.spent[namespace] += cost
	return true
}
