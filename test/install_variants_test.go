//go:build torture

package test

import "testing"

// TestVariants brings up a cluster that differs from the defaults: in the way to the API, in how it carries traffic, and by
// all protections that a file can ask for.
func TestVariants(t *testing.T) {
	c := newCluster(t, "local", "10.83.0", "cp-1=11", "w-1=21", "stranger=66")
	logs := newCollector(t, c.dir, c.net+".1")
	// destroy must not follow this link into a volume that a pod has mounted.
	c.exec("w-1", "sh", "-c", "umount /var/lib/kubelet && rmdir /var/lib/kubelet && "+
		"mkdir -p /data/kubelet && ln -s /data/kubelet /var/lib/kubelet")
	before := map[string]string{"cp-1": c.inventory("cp-1"), "w-1": c.inventory("w-1")}
	file := c.writeSingle("load_balancer \"node_local\" {}\nnetwork {\n  proxy = \"iptables\"\n  backend = \"host-gw\"\n}\n" +
		nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21") + logs.block())
	c.replaceIn(file, "{\n", "{\nprofile = \"cis\"\n")
	c.comesUp(file, []string{"cp-1", "w-1"})
	c.startClaim("data", "w-1")
	logs.protects(c)
	c.benchmarked("control-plane cis", "cp-1")
	c.addressesCannotBeTaken("w-1")
	c.strangerReachesOnlyNodePorts()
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
}
