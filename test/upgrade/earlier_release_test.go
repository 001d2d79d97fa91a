//go:build torture

package upgrade

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/test/harness"
)

// TestEarlierRelease lets the last release make a cluster and an archive. This program then takes the cluster on, restores the
// archive, upgrades to its own bundles, and destroys the cluster. KUBERNETES chooses the version to start with.
func TestEarlierRelease(t *testing.T) {
	tree := harness.BuildRelease(t, lastRelease(t), os.Getenv("KUBERNETES"))
	version := cmp.Or(os.Getenv("KUBERNETES"), builtVersion(t, tree))
	t.Setenv("KUBERNETES", version)
	c := harness.NewCluster(t, "earlier", "10.55.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	nodes := []string{"cp-1", "cp-2", "cp-3", "w-1"}
	pristine := map[string]string{}
	for _, m := range nodes {
		pristine[m] = c.Inventory(m)
	}
	binary, root := c.Binary, c.Root
	c.Binary, c.Root = filepath.Join(tree, "bin", "slipway"), tree
	file := c.Write(harness.Planes(1, 2, 3))
	c.Must("apply", "-f", file)
	c.Inhabit()
	c.CopyImage("slipway.local/loadbalancer:"+c.ImageTag("loadbalancer"), "cp-1", "w-1")
	c.TakeNotes()
	archive, _ := c.Archive(file)
	archived := c.Contents()
	var before, after struct{ ID string }
	c.Decode(&before, "plan", "-o", "json")
	unchanged := func() {
		c.T.Helper()
		c.IsOf(file, 1, 2, 3)
		if now := c.Contents(); !maps.Equal(archived, now) {
			c.T.Errorf("objects have changed: %v", harness.SameContents(archived, now))
		}
		c.KeepsNotes(1)
	}

	c.Binary = binary
	c.Step("this program with the earlier bundle", func(t *testing.T) {
		c.BecomesHealthy(file)
		applyKeepsQuorum(c, file)
		unchanged()
		c.Decode(&after, "plan", "-f", c.Checkout("ci", false), "-o", "json")
		if before.ID == "" || after.ID != before.ID {
			t.Errorf("the ID was %q and is %q", before.ID, after.ID)
		}
	})
	c.Step("the earlier backup is restored", func(*testing.T) {
		c.Spoil()
		c.Must("backup", "restore", "-f", file, archive, "--yes")
		unchanged()
	})
	c.Root = root
	for minor, ok := kubeversion.Known().Find(version); ok; minor, ok = kubeversion.Known().Next(minor.Newest) {
		if minor.EndOfLife || minor.Preview {
			continue // make torture builds no bundle of it
		}
		c.Step("the bundle of "+minor.Newest, func(t *testing.T) {
			t.Setenv("KUBERNETES", minor.Newest)
			applyKeepsQuorum(c, c.Write(harness.Planes(1, 2, 3)))
			unchanged()
			c.RunsEtcdOf(minor.Newest, "cp-1", "cp-2", "cp-3")
			if kubeversion.SameMinor(minor.Newest, version) { // its etcd may be newer than the backup's
				c.Must("backup", "restore", "-f", file, archive, "--yes", "--accept", "older-backup")
				unchanged()
			}
		})
	}
	c.Step("destroy", func(t *testing.T) {
		c.Says(c.Run("destroy", "-f", file, "--yes", "--purge"), 0, "an older copy stays in /var/lib/etcd/removed-")
		for _, m := range harness.PlaneNames(1, 2, 3) {
			c.Exec(m, "sh", "-ec", "rm -r /var/lib/etcd/removed-*") // the restore has left it
		}
		c.Exec("cp-1", "sh", "-ec", "rm /var/backups/slipway/*.slipway; rmdir /var/backups/slipway") // they have a recipient
		c.Exec("w-1", "sh", "-ec", "cat /var/lib/volumes/*notes-0/starts; rm -r /var/lib/volumes")
		for _, m := range nodes {
			if now := c.Inventory(m); now != pristine[m] {
				t.Errorf("%s differs:\n%s", m, harness.DiffLines(pristine[m], now))
			}
		}
	})
}

// TestEarlierReleaseByHand lets the last release make a cluster with init and join. This program upgrades it machine by machine,
// makes a backup, and lets another worker join.
func TestEarlierReleaseByHand(t *testing.T) {
	t.Setenv("KUBERNETES", harness.PreviousVersion)
	tree := harness.BuildRelease(t, lastRelease(t), harness.PreviousVersion)
	c := harness.NewCluster(t, "earlyhand", "10.55.1", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21", "w-2=22")
	planes := harness.PlaneNames(1, 2, 3)
	nodes := append(slices.Clone(planes), "w-1")
	binary, root := c.Binary, c.Root
	c.Binary, c.Root = filepath.Join(tree, "bin", "slipway"), tree
	c.Bring(nodes...)
	c.BeganByHand(planes)

	c.Binary, c.Root = binary, root
	t.Setenv("KUBERNETES", harness.DefaultVersion)
	c.Bring(append(nodes, "w-2")...)
	const bundle = " --bundle /opt/slipway.bundle"
	c.Step("the upgrade", func(t *testing.T) {
		stop := polls(c, "w-1")
		c.By("cp-1", 2, "slipway upgrade node", "upgrade plan "+harness.DefaultVersion+bundle)
		c.By("cp-1", 0, "Next, on cp-2, cp-3", "upgrade apply --yes "+harness.DefaultVersion+bundle)
		for _, m := range nodes[1:] {
			c.By(m, 0, "", "upgrade node --yes"+bundle)
		}
		c.By("cp-3", 0, "on every machine", "upgrade finish"+bundle)
		asked, failed, longest := stop()
		t.Logf("the API through the shared address: %d requests, %d failed, at most %s in a row", asked, failed, longest)
		upgradedByHand(c, nodes)
		c.RunsEtcdOf(harness.DefaultVersion, planes...)
	})
	c.Step("it has today's defaults", func(*testing.T) {
		for _, m := range nodes {
			c.Exec(m, "systemctl", "is-active", "slipway-firewall")
		}
		c.Exec("cp-2", "systemctl", "start", "slipway-backup.service")
		c.Exec("cp-2", "sh", "-ec", "ls /var/backups/slipway/*.slipway")
	})
	c.Step("a worker joins", func(t *testing.T) {
		c.By("w-2", 0, "is a node of the cluster", c.Ticket("w-2"))
		harness.Eventually(t, time.Minute, "a healthy cluster", func() error {
			if out := c.Said("cp-1", "status"); !strings.HasSuffix(out, "exit 0\n") {
				return errors.New(out)
			}
			return nil
		})
	})
}

// applyKeepsQuorum applies the file while a client writes. No write may be lost, and at most one etcd member may be down at a time.
func applyKeepsQuorum(c *harness.Cluster, file string) {
	t := c.T
	ctx, stop := context.WithCancel(t.Context())
	stopWriting := c.KeepWriting()
	var mostDown int
	var watchers sync.WaitGroup
	wasDown := map[string]bool{}
	watchers.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			down := 0
			for _, m := range harness.PlaneNames(1, 2, 3) {
				conn, err := c.DialFrom(m)(t.Context(), "tcp", c.At(m)+":2379")
				if err != nil {
					down, wasDown[m] = down+1, true
				} else {
					conn.Close()
				}
			}
			mostDown = max(mostDown, down)
		}
	})
	r := c.Run("apply", "-f", file)
	stop()
	watchers.Wait()
	c.Says(r, 0)
	stopWriting()
	t.Logf("%.0f s; %d etcd members restarted, at most %d at a time", r.Took.Seconds(), len(wasDown), mostDown)
	if mostDown > 1 {
		t.Error("the quorum was at risk")
	}
}

// lastRelease returns the highest release tag between [FirstRelease] and this commit, or else FirstRelease.
func lastRelease(t *testing.T) string {
	out, err := exec.Command("git", "tag", "--list", "v[0-9]*", "--contains="+harness.FirstRelease, "--merged=HEAD", "--no-contains=HEAD",
		"--sort=-version:refname").Output()
	if err != nil {
		t.Fatalf("list the tags: %v", err)
	}
	for tag := range strings.FieldsSeq(string(out)) {
		if !strings.Contains(tag, "-") { // not a pre-release
			return tag
		}
	}
	return harness.FirstRelease
}

// builtVersion returns the version of Kubernetes of a bundle in the source tree.
func builtVersion(t *testing.T, tree string) string {
	bundles, err := filepath.Glob(harness.BundlePath(tree, "*"))
	if err != nil || len(bundles) == 0 {
		t.Fatalf("%s has no bundle (%v)", tree, err)
	}
	return strings.Split(filepath.Base(bundles[len(bundles)-1]), "-")[1]
}
