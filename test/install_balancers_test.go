//go:build torture

package test

import "testing"

// TestBalancerMachines brings up a cluster whose load balancers have machines of their own.
func TestBalancerMachines(t *testing.T) {
	c := newCluster(t, "balancers", "10.84.0", "cp-1=11", "lb-1=31", "lb-2=32")
	file := c.write("load_balancer \"vip\" {}\n" + allowExternalIPs + nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("lb-1", "load-balancer", "31") + nodeBlock("lb-2", "load-balancer", "32"))
	c.comesUp(file, []string{"cp-1"})
	c.ownAddressesAreRefused(c.net + ".31")
}
