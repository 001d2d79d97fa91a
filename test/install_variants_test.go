//go:build lab

package test

import "testing"

// TestVariants brings up the other ways to reach the API and to carry traffic, each on fresh machines. One has all protections that a file can ask for.
func TestVariants(t *testing.T) {
	t.Parallel()
	for _, v := range []struct {
		name, net, body string
		machines, nodes []string
	}{
		{
			name: "local", net: "10.83.0", machines: []string{"cp-1=11", "w-1=21"}, nodes: []string{"cp-1", "w-1"},
			body: "load_balancer \"node_local\" {}\nnetwork {\n  proxy = \"iptables\"\n  backend = \"host-gw\"\n}\n" +
				nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"),
		},
		{
			name: "balancers", net: "10.84.0", machines: []string{"cp-1=11", "lb-1=31", "lb-2=32"}, nodes: []string{"cp-1"},
			body: "load_balancer \"vip\" {}\n" + allowExternalIPs + nodeBlock("cp-1", "control-plane", "11") +
				nodeBlock("lb-1", "load-balancer", "31") + nodeBlock("lb-2", "load-balancer", "32"),
		},
	} {
		t.Run(v.name, func(t *testing.T) {
			c := newCluster(t, v.name, v.net, v.machines...)
			if v.name != "local" {
				c.comesUp(c.write(v.body), v.nodes)
				c.ownAddressesAreRefused(c.net + ".31")
				return
			}
			logs := newCollector(t, c.dir, c.net+".1")
			// destroy must not follow this link into a volume that a pod has mounted.
			c.exec("w-1", "sh", "-c", "umount /var/lib/kubelet && rmdir /var/lib/kubelet && "+
				"mkdir -p /data/kubelet && ln -s /data/kubelet /var/lib/kubelet")
			before := map[string]string{"cp-1": c.inventory("cp-1"), "w-1": c.inventory("w-1")}
			file := c.writeSingle(v.body + logs.block())
			c.comesUp(file, v.nodes)
			c.startClaim("data", "w-1")
			logs.protects(c)
			c.benchmarked("control-plane", "cp-1")
			c.policiesAreEnforced("cp-1", "w-1")
			c.enforcerFails(file)
			c.awaitClaim("data", "w-1")
			c.must("destroy", "-f", file, "--yes", "--purge")
			if !c.claimHasFile("data", "w-1") {
				t.Error("destroy has deleted the file in a claim")
			}
			c.exec("w-1", "rm", "-r", "/var/lib/volumes")
			for m, was := range before {
				if now := c.inventory(m); now != was {
					t.Errorf("%s differs after destroy:\n%s", m, diff(was, now))
				}
			}
		})
	}
}

// comesUp applies the file once, and wants all of the cluster to be well.
func (c *cluster) comesUp(file string, nodes []string) {
	c.t.Helper()
	c.must("apply", "-f", file)
	c.want(0, "plan", "-f", file)
	c.becomesHealthy(file)
	c.becomesReady(nodes...)
}
