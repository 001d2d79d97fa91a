//go:build torture

package test

import (
	"cmp"
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config/kubeversion"
)

// TestEarlierRelease lets the last release make a cluster and an archive. This program then takes the cluster on, restores the
// archive, upgrades to its own bundles, and destroys the cluster. KUBERNETES chooses the version to start with.
func TestEarlierRelease(t *testing.T) {
	tree := buildRelease(t, lastRelease(t), os.Getenv("KUBERNETES"))
	version := cmp.Or(os.Getenv("KUBERNETES"), builtVersion(t, tree))
	t.Setenv("KUBERNETES", version)
	c := newCluster(t, "earlier", "10.55.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	nodes := []string{"cp-1", "cp-2", "cp-3", "w-1"}
	pristine := map[string]string{}
	for _, m := range nodes {
		pristine[m] = c.inventory(m)
	}
	binary, root := c.binary, c.root
	c.binary, c.root = filepath.Join(tree, "bin", "slipway"), tree
	file := c.write(planes(1, 2, 3))
	c.must("apply", "-f", file)
	c.inhabit()
	c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
	c.takeNotes()
	archive, _ := c.archive(file)
	archived := c.contents()
	var before, after struct{ ID string }
	c.decode(&before, "plan", "-o", "json")
	unchanged := func() {
		c.t.Helper()
		c.isOf(file, 1, 2, 3)
		if now := c.contents(); !maps.Equal(archived, now) {
			c.t.Errorf("objects have changed: %v", same(archived, now))
		}
		c.keepsNotes(1)
	}

	c.binary = binary
	c.step("this program with the earlier bundle", func(t *testing.T) {
		c.becomesHealthy(file)
		c.applyKeepsQuorum(file)
		unchanged()
		c.decode(&after, "plan", "-f", c.checkout("ci", false), "-o", "json")
		if before.ID == "" || after.ID != before.ID {
			t.Errorf("the ID was %q and is %q", before.ID, after.ID)
		}
	})
	c.step("the earlier backup is restored", func(*testing.T) {
		c.spoil()
		c.must("backup", "restore", "-f", file, archive, "--yes")
		unchanged()
	})
	c.root = root
	for minor, ok := kubeversion.Known().Find(version); ok; minor, ok = kubeversion.Known().Next(minor.Newest) {
		if minor.EndOfLife {
			continue // make torture builds no bundle of it
		}
		c.step("the bundle of "+minor.Newest, func(t *testing.T) {
			t.Setenv("KUBERNETES", minor.Newest)
			c.applyKeepsQuorum(c.write(planes(1, 2, 3)))
			unchanged()
		})
	}
	c.step("destroy", func(t *testing.T) {
		c.says(c.run("destroy", "-f", file, "--yes", "--purge"), 0, "an older copy stays in /var/lib/etcd/removed-")
		for _, m := range planeNames(1, 2, 3) {
			c.exec(m, "sh", "-ec", "rm -r /var/lib/etcd/removed-*") // the restore has left it
		}
		c.exec("w-1", "sh", "-ec", "cat /var/lib/volumes/*notes-0/starts; rm -r /var/lib/volumes")
		for _, m := range nodes {
			if now := c.inventory(m); now != pristine[m] {
				t.Errorf("%s differs:\n%s", m, diff(pristine[m], now))
			}
		}
	})
}

// applyKeepsQuorum applies the file while a client writes. No write may be lost, and at most one etcd member may be down at a time.
func (c *cluster) applyKeepsQuorum(file string) {
	t := c.t
	ctx, stop := context.WithCancel(t.Context())
	stopWriting := c.keepWriting()
	var mostDown int
	var watchers sync.WaitGroup
	wasDown := map[string]bool{}
	watchers.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(50 * time.Millisecond) {
			down := 0
			for _, m := range planeNames(1, 2, 3) {
				conn, err := c.dialFrom(m)(t.Context(), "tcp", c.at(m)+":2379")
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
	c.says(r, 0)
	stopWriting()
	t.Logf("%.0f s; %d etcd members restarted, at most %d at a time", r.took.Seconds(), len(wasDown), mostDown)
	if mostDown > 1 {
		t.Error("the quorum was at risk")
	}
}

// firstRelease is the commit that counts as released, although it has no tag.
const firstRelease = "6789d7ff"

// lastRelease returns the highest release tag between [firstRelease] and this commit, or else firstRelease.
func lastRelease(t *testing.T) string {
	out, err := exec.Command("git", "tag", "--list", "v[0-9]*", "--contains="+firstRelease, "--merged=HEAD", "--no-contains=HEAD",
		"--sort=-version:refname").Output()
	if err != nil {
		t.Fatalf("list the tags: %v", err)
	}
	for tag := range strings.FieldsSeq(string(out)) {
		if !strings.Contains(tag, "-") { // not a pre-release
			return tag
		}
	}
	return firstRelease
}

// buildRelease returns a source tree of that tag or commit, with its program and a bundle: of that version, or of its default for "".
func buildRelease(t *testing.T, tag, version string) string {
	tree := t.TempDir()
	const script = `git -C .. archive "$1" | tar -x -C "$2" && MAKEFLAGS= make -C "$2" bundle ${3:+KUBERNETES=$3}`
	if out, err := exec.Command("sh", "-c", script, "build", tag, tree, version).CombinedOutput(); err != nil {
		t.Fatalf("build release %s: %v\n%s", tag, err, out)
	}
	return tree
}

// builtVersion returns the version of Kubernetes of a bundle in the source tree.
func builtVersion(t *testing.T, tree string) string {
	bundles, err := filepath.Glob(bundlePath(tree, "*"))
	if err != nil || len(bundles) == 0 {
		t.Fatalf("%s has no bundle (%v)", tree, err)
	}
	return strings.Split(filepath.Base(bundles[len(bundles)-1]), "-")[1]
}
