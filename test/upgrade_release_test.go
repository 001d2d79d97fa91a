//go:build torture

package test

import (
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/kubeversion"
)

// earlierCommit is the last one whose clusters have no record, and whose cluster IDs come from the CA.
const earlierCommit = "276d713e"

// earlierVersion is the oldest version of Kubernetes that earlierCommit installs.
const earlierVersion = "1.34.4"

// TestEarlierRelease lets this program take on a cluster that earlierCommit has made, while a client writes. Then it upgrades
// the cluster under load through every minor version to the default one.
func TestEarlierRelease(t *testing.T) {
	tree := earlierTree(t, earlierCommit, earlierVersion)
	t.Setenv("KUBERNETES", earlierVersion)
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c := newCluster(t, "earlier", "10.55.0", highlyAvailableMachines()...)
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
	ctx, stop := context.WithCancel(t.Context())
	stopWriting := c.keepWriting()
	var mostDown int
	var watchers sync.WaitGroup
	wasDown := map[string]bool{}
	watchers.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			down := 0
			for _, m := range planes {
				conn, err := net.DialTimeout("tcp", c.at(m)+":2379", 5*time.Second)
				if err != nil {
					down, wasDown[m] = down+1, true
				} else {
					conn.Close()
				}
			}
			mostDown = max(mostDown, down)
		}
	})
	r := c.run("apply", "-f", file)
	stop()
	watchers.Wait()
	c.says(r, 0, "The cluster is up")
	stopWriting()
	t.Logf("%.0f s; %d etcd members restarted, at most %d at a time", r.took.Seconds(), len(wasDown), mostDown)
	if mostDown > 1 {
		t.Error("the quorum was at risk")
	}
	c.decode(&after, "plan", "-f", c.checkout("ci", false), "-o", "json")
	if before.ID == "" || after.ID != before.ID {
		t.Errorf("the ID was %q and is %q", before.ID, after.ID)
	}
	c.becomesHealthy(file)
	for _, command := range []string{"apply", "destroy"} {
		old.says(old.run(command, "-f", earlierFile, "--yes"), 1, "use the newer slipway that wrote it")
	}
	c.becomesHealthy(file)

	c.says(c.run("status", "-f", file), 0, "Kubernetes "+kubeversion.MinorOf(earlierVersion)+" has reached its end of life")
	c.root = root
	for next, ok := kubeversion.Known().Next(earlierVersion); ok; next, ok = kubeversion.Known().Next(next.Newest) {
		c.upgradeUnderLoad(next.Newest)
	}
	if out := c.want(0, "status", "-f", file); strings.Contains(out, "end of life") {
		t.Errorf("status of the default version:\n%s", out)
	}
}

// earlierTree returns a source tree of that commit, with its program and the bundle of that version. It builds one,
// unless EARLIER_TREE names it.
func earlierTree(t *testing.T, commit, version string) string {
	if tree := os.Getenv("EARLIER_TREE"); tree != "" {
		return tree
	}
	tree := t.TempDir()
	build := exec.Command("sh", "-c", `git -C .. archive "$1" | tar -x -C "$2" && make -C "$2" bundle KUBERNETES="$3"`, "build", commit, tree, version)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return tree
}
