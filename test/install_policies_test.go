//go:build torture

package test

import (
	"fmt"
	"strings"
	"time"
)

// enforcerFails follows policiesAreEnforced. Without an enforcer the rules stay and new pods wait, and both the pod and status say why. The apply that
// brings one names the policies and asks first, as in a cluster that never had one.
func (c *cluster) enforcerFails(file string) {
	c.kubectl("-n", "kube-system", "delete", "daemonset", "slipway-network", "--cascade=foreground")
	c.createInShop(c.shopPod("late", "w-1"))
	c.reachesWeb("friend", true)
	c.reachesWeb("stranger", false)
	c.says(c.run("status", "-f", file), 1, "the enforcer of NetworkPolicies is not ready on cp-1, w-1")
	c.says(c.run("plan", "-f", file), 2, "These NetworkPolicies take effect", "shop/prisoner, shop/web")
	c.says(c.run("apply", "-f", file, "--yes=false"), 3, "nothing was changed", "shop/prisoner, shop/web")
	eventually(c.t, 2*time.Minute, "an event about the pod that waits", func() error {
		if events := c.inShop("events", "--for", "pod/late"); !strings.Contains(events, "the pod waits until this node enforces its NetworkPolicies") {
			return fmt.Errorf("there are only:\n%s", events)
		}
		return nil
	})
	c.must("apply", "-f", file)
	c.inShop("wait", "--for=condition=Ready", "pod/late", "--timeout=3m")
	c.reachesWeb("late", false)
	c.reachesWeb("friend", true)
	// The new enforcer has found the four pods of w-1 in the files of the real container runtime.
	if ports := c.exec("w-1", "nft", "list", "set", "bridge", "slipway-policies", "pods"); strings.Count(ports, "veth") < 4 {
		c.t.Errorf("not all pods are tied to their addresses:\n%s", ports)
	}
}
