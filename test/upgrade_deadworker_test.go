//go:build torture

package test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// TestUpgradeWithoutWorker upgrades a cluster while one of its two workers is off. The other one has pods on local
// volumes, which the gate waits for. The dead worker then comes back and catches up.
func TestUpgradeWithoutWorker(t *testing.T) {
	c := newCluster(t, "lagging", "10.161.1", "cp-1=11", "w-1=21", "w-2=22")
	nodes := `load_balancer "vip" {}` + "\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21") +
		nodeBlock("w-2", "worker", "22")
	var version, bundle string
	c.step("a second bundle is linked", func(t *testing.T) { version, bundle = c.linkNextBundle(t) })
	c.step("apply", func(*testing.T) {
		c.write(nodes)
		c.must("apply")
		c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
		c.kubectl("cordon", "w-2")
		c.takeNotes()
		c.kubectl("uncordon", "w-2")
		c.lab("kill", "w-2")
	})

	// The check notes how many of the pods are Ready, once it has the permit.
	file := c.write(nodes + `upgrade {
  check "notes" {
    run     = "cat permit && ` + c.binary + ` kubectl --kubeconfig $KUBECONFIG get pods -l app=notes | grep -c 1/1 >>seen"
    timeout = "15s"
  }
}
`)
	c.replaceIn(file, c.bundle(), bundle)
	c.replaceIn(file, strconv.Quote(kubernetesVersion()), strconv.Quote(version))
	node := func(name string) string {
		return strings.TrimSpace(c.kubectl("get", "node", name, "-o", "jsonpath={.status.nodeInfo.kubeletVersion} {.spec.unschedulable}"))
	}

	c.step("a check stops the upgrade before it begins", func(t *testing.T) {
		c.says(c.run("apply"), 1, "check notes passes", "permit: No such file",
			"pod default/notes-0 will be down until w-1 is back", "StatefulSet default/notes may have an outage")
		if got := node("cp-1"); got != kubeversion.GitVersion(kubernetesVersion()) {
			t.Errorf("cp-1: %s", got)
		}
	})
	c.step("the upgrade skips the dead worker", func(t *testing.T) {
		if err := os.WriteFile(filepath.Join(c.dir, "permit"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		r := c.run("apply")
		t.Log(r.stderr)
		c.says(r, 8, "skipped: w-2")
		// At the start, and before and after each of cp-1 and w-1.
		if seen, err := os.ReadFile(filepath.Join(c.dir, "seen")); err != nil || string(seen) != strings.Repeat("3\n", 5) {
			t.Errorf("the check has seen %q Ready pods: %v", seen, err)
		}
		old, upgraded := kubeversion.GitVersion(kubernetesVersion()), kubeversion.GitVersion(version)
		for name, want := range map[string]string{"cp-1": upgraded, "w-1": upgraded, "w-2": old + " true"} {
			if got := node(name); got != want {
				t.Errorf("%s: %s, want %s", name, got, want)
			}
		}
		proxies := c.kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app=kube-proxy", "-o", "jsonpath={..spec.containers[0].image}")
		if strings.Count(proxies, version) != 2 {
			t.Errorf("kube-proxy runs as %s", proxies)
		}
		c.says(c.run("apply"), 8, "skipped: w-2")
	})
	c.step("the worker catches up", func(t *testing.T) {
		c.lab("start", "w-2")
		c.kubectl("wait", "--for=condition=Ready", "node/w-2", "--timeout=2m")
		c.says(c.run("plan"), 2, "drained, changed, Ready again, uncordoned")
		r := c.run("apply")
		t.Log(r.stderr)
		c.says(r, 0)
		if got := node("w-2"); got != kubeversion.GitVersion(version) {
			t.Errorf("w-2: %s", got)
		}
		c.want(0, "plan")
		c.keepsNotes(2)
	})
}
