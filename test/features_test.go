//go:build torture

package test

import (
	"path/filepath"
	"strings"
	"testing"
)

// oneControlPlane is highlyAvailable without the second and the third control plane.
func oneControlPlane() string {
	return "load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("w-1", "worker", "21", `labels = { zone = "a" }`) + nodeBlock("w-2", "worker", "22", `labels = { zone = "b" }`)
}

// TestFeatures uses what does not depend on the number of control planes. A part that fails does not end the test.
func TestFeatures(t *testing.T) {
	c := newCluster(t, "features", "10.44.0", "cp-1=11", "w-1=21", "w-2=22")
	file := c.write(oneControlPlane())
	all := []string{"cp-1", "w-1", "w-2"}
	c.step("apply", func(*testing.T) {
		c.must("apply", "-f", file)
		c.servicesAnswer(all)
	})
	c.part("a stored plan is done, or refused", func(t *testing.T) { c.storedPlan(file) })
	c.part("images come from a registry with a login", func(t *testing.T) { c.imagesAreFetched(file) })
	c.part("images come from files", func(t *testing.T) { c.imagesWithoutRegistry(file, all) })
	c.part("the user's manifests are followed", func(t *testing.T) { c.manifestsFollow(file, oneControlPlane()) })
	c.part("optional parts come", func(*testing.T) { c.optionalPartsCome(file, c.companyServer(t)) })
	c.part("a company's names are forwarded", func(t *testing.T) { c.namesAreForwarded() })
	c.part("pods choose other runtimes", func(t *testing.T) { c.runtimesAreChosen() })
	c.part("metrics are for who may read them", func(t *testing.T) { c.metricsAreGuarded() })
	c.part("optional parts go", func(t *testing.T) { c.optionalPartsGo(file) })
	c.part("volumes keep their data", func(t *testing.T) { c.volumesKeepData(all) })
	c.part("a chart finds a Secret of the manifests", func(*testing.T) { c.chartFindsSecret(c.write(oneControlPlane())) })
}

// storedPlan plans a change, applies just that, and has it refused the second time.
func (c *cluster) storedPlan(file string) {
	t := c.t
	stored := filepath.Join(c.dir, "stored.plan")
	c.exec("w-2", "rm", "/usr/local/bin/kubectl")
	c.want(2, "plan", "-f", file, "--out", stored)
	c.must("apply", stored)
	if out := c.want(1, "apply", stored); !strings.Contains(out, "w-2 has changed since the plan was made") {
		t.Errorf("a stale plan is refused without saying why:\n%s", out)
	}
}
