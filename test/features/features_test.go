//go:build torture

package features

import (
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// oneControlPlane is HighlyAvailable without the second and the third control plane.
func oneControlPlane() string {
	return "load_balancer \"vip\" {}\n" + harness.NodeBlock("cp-1", "control-plane", "11") +
		harness.NodeBlock("w-1", "worker", "21", `labels = { zone = "a" }`) + harness.NodeBlock("w-2", "worker", "22", `labels = { zone = "b" }`)
}

// TestFeatures uses what does not depend on the number of control planes. A part that fails does not end the test.
func TestFeatures(t *testing.T) {
	c := harness.NewCluster(t, "features", "10.44.0", "cp-1=11", "w-1=21", "w-2=22")
	file := c.Write(oneControlPlane())
	all := []string{"cp-1", "w-1", "w-2"}
	c.Step("apply", func(*testing.T) {
		c.Must("apply", "-f", file)
		c.ServicesAnswer(all)
	})
	c.Part("a stored plan is done, or refused", func(t *testing.T) { storedPlan(c, file) })
	c.Part("images come from a registry with a login", func(t *testing.T) { imagesAreFetched(c, file) })
	c.Part("images come from files", func(t *testing.T) { imagesWithoutRegistry(c, file, all) })
	c.Part("the user's manifests are followed", func(t *testing.T) { manifestsFollow(c, file, oneControlPlane()) })
	c.Part("optional parts come", func(*testing.T) { optionalPartsCome(c, file, companyServer(c, t)) })
	c.Part("a company's names are forwarded", func(t *testing.T) { namesAreForwarded(c) })
	c.Part("pods choose other runtimes", func(t *testing.T) { runtimesAreChosen(c) })
	c.Part("metrics are for who may read them", func(t *testing.T) { metricsAreGuarded(c) })
	c.Part("optional parts go", func(t *testing.T) { optionalPartsGo(c, file) })
	c.Part("volumes keep their data", func(t *testing.T) { volumesKeepData(c, all) })
	c.Part("a chart finds a Secret of the manifests", func(*testing.T) { chartFindsSecret(c, c.Write(oneControlPlane())) })
}

// storedPlan saves a plan. It is refused while the machine differs, then applied, and refused the second time.
func storedPlan(c *harness.Cluster, file string) {
	const kubectl, aside = "/usr/local/bin/kubectl", "/root/kubectl"
	stored := filepath.Join(c.Dir, "stored.plan")
	c.Exec("w-2", "mv", kubectl, aside)
	c.Want(2, "plan", "-f", file, "--out", stored)
	c.Exec("w-2", "mv", aside, kubectl)
	c.Says(c.Run("apply", stored), 1, "w-2 has changed since the plan was made")
	c.Exec("w-2", "rm", kubectl)
	c.Must("apply", stored)
	c.Says(c.Run("apply", stored), 1, "somebody has applied since the plan was made")
}
