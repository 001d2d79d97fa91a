//go:build torture

package test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// recordlessCommit is the last one whose clusters have no record, and whose cluster IDs come from the CA.
const recordlessCommit = "276d713e"

// recordlessVersion is the oldest version of Kubernetes that recordlessCommit installs.
const recordlessVersion = "1.34.4"

// TestClusterWithoutRecord lets this program take on a cluster that recordlessCommit has made, while a client writes. Then it upgrades
// the cluster under load through every minor version to the default one.
func TestClusterWithoutRecord(t *testing.T) {
	tree := earlierTree(t, recordlessCommit, recordlessVersion)
	t.Setenv("KUBERNETES", recordlessVersion)
	c := newCluster(t, "norecord", "10.46.0", highlyAvailableMachines()...)
	worker := nodeBlock("w-1", "worker", "21", `labels = { zone = "a" }`)
	body := strings.Replace(highlyAvailable(), worker, "", 1)
	old := *c
	old.root, old.binary = tree, filepath.Join(tree, "bin", "slipway")
	old.must("apply", "-f", old.write(body))
	root := c.root
	c.root = tree // this program starts with the earlier one's bundle
	c.write(body)
	colleague := c.checkout("colleague", true)
	old.must("apply", "-f", old.write(body+worker))
	var before, after struct{ ID string }
	old.decode(&before, "plan", "-o", "json")
	earlierFile := c.checkout("earlier", true)

	c.strangerCannotDestroy()
	c.says(c.run("apply", "-f", colleague, "--yes"), 3, "no record yet of who added these", "node w-1")

	file := c.write(body + worker)
	c.applyKeepsQuorum(file)
	c.decode(&after, "plan", "-f", c.checkout("ci", false), "-o", "json")
	if before.ID == "" || after.ID != before.ID {
		t.Errorf("the ID was %q and is %q", before.ID, after.ID)
	}
	c.becomesHealthy(file)
	for _, command := range []string{"apply", "destroy"} {
		old.says(old.run(command, "-f", earlierFile, "--yes"), 1, "use the newer slipway that wrote it")
	}
	c.becomesHealthy(file)

	c.says(c.run("status", "-f", file), 0, "Kubernetes "+kubeversion.MinorOf(recordlessVersion)+" has reached its end of life")
	c.root = root
	for next, ok := kubeversion.Known().Next(recordlessVersion); ok; next, ok = kubeversion.Known().Next(next.Newest) {
		c.upgradeUnderLoad(next.Newest)
	}
	if out := c.want(0, "status", "-f", file); strings.Contains(out, "end of life") {
		t.Errorf("status of the default version:\n%s", out)
	}
}
