//go:build torture

package test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// TestStagedUpgrade upgrades the control planes and one rack, works with the cluster, and then upgrades the other rack.
// Both stages run under drill watch.
func TestStagedUpgrade(t *testing.T) {
	t.Setenv("KUBERNETES", previousVersion)
	c := newCluster(t, "staged", "10.163.0", append(highlyAvailableMachines(), "w-3=23")...)
	nodes := highlyAvailable()
	hold := fmt.Sprintf("upgrade \"rack-b\" {\n nodes = { zone = \"b\" }\n kubernetes = %q\n}\n", previousVersion)
	file := c.write(nodes)
	c.must("apply")
	runs := func(t *testing.T, version string, names ...string) {
		t.Helper()
		for _, name := range names {
			got := c.kubectl("get", "node", name, "-o", "jsonpath={.status.nodeInfo.kubeletVersion}{.spec.unschedulable}")
			if got != kubeversion.GitVersion(version) {
				t.Errorf("%s: %s, want %s", name, got, version)
			}
		}
	}
	apply := func(t *testing.T) {
		t.Helper()
		t.Log(c.want(2, "plan"))
		c.meetsGoals(c.underWatch(file, func() { c.must("apply") }))
		c.becomesHealthy(file)
	}
	t.Setenv("KUBERNETES", defaultVersion)

	c.step("the first stage leaves a rack alone", func(t *testing.T) {
		processes := func() string { return c.exec("w-2", "systemctl", "show", "-p", "MainPID", "kubelet", "containerd") }
		before := processes()
		c.write(nodes + hold)
		apply(t)
		runs(t, defaultVersion, "cp-1", "cp-2", "cp-3", "w-1")
		runs(t, previousVersion, "w-2")
		if now := processes(); now != before {
			t.Errorf("programs have restarted on the held worker: %s, and before %s", now, before)
		}
		c.says(c.run("plan"), 0, "No changes", "Held at Kubernetes "+previousVersion+": w-2")
		c.want(0, "doctor")
	})
	c.step("a held worker survives a reboot and the loss of its pods", func(*testing.T) {
		c.kubectl("-n", "kube-system", "delete", "pods", "--field-selector", "spec.nodeName=w-2")
		c.lab("kill", "w-2")
		c.lab("start", "w-2")
		c.becomesHealthy(file)
	})
	c.step("a held worker is repaired, and another joins its rack", func(t *testing.T) {
		c.exec("w-2", "rm", "/usr/local/bin/runc", "/usr/local/bin/kube")
		nodes += nodeBlock("w-3", "worker", "23", `labels = { zone = "b" }`)
		c.write(nodes + hold)
		c.must("apply")
		runs(t, previousVersion, "w-2", "w-3")
		c.becomesHealthy(file)
		c.says(c.run("plan"), 0, ": w-2, w-3")
	})
	c.step("the last stage upgrades the rack", func(t *testing.T) {
		c.write(nodes)
		apply(t)
		runs(t, defaultVersion, "w-2", "w-3")
		c.want(0, "plan")
		if images := c.exec("w-2", "ctr", "-n", "k8s.io", "images", "list", "-q"); strings.Contains(images, previousVersion) {
			t.Errorf("old images are left:\n%s", images)
		}
	})
}
