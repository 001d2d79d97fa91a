//go:build torture

package test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
)

// TestPrereleaseComesForward lets a commit from before the first release make a cluster, and follows the steps in
// docs/compatibility.md.
func TestPrereleaseComesForward(t *testing.T) {
	tree := buildRelease(t, "d679b15b", os.Getenv("KUBERNETES"))
	t.Setenv("KUBERNETES", builtVersion(t, tree))
	c := newCluster(t, "forward", "10.150.0", "cp-1=11", "w-1=21")
	binary, root := c.binary, c.root
	earlier := func(args ...string) {
		c.binary, c.root = filepath.Join(tree, "bin", "slipway"), tree
		c.must(append(args, "-f", c.write(planes(1)))...)
		c.binary, c.root = binary, root
		c.write(planes(1))
	}
	earlier("apply")
	earlier("token", "create")
	file := c.write(planes(1))
	c.inhabit()
	c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
	c.takeNotes()
	c.keepsNotes(1)
	archive, identity := c.archive(file)
	archived, hash := c.contents(), c.caHash("cp-1")
	earlierArchive := filepath.Join(c.dir, "earlier.slipway")
	earlierIdentity, recipient := c.key("earlier-identity")
	earlier("etcd", "backup", earlierArchive, "--recipient", recipient)
	c.must("backup", "verify", archive, "--identity", identity, "--ca-hash", hash, "--bundle", c.bundle())
	c.must("backup", "verify", earlierArchive, "--identity", earlierIdentity, "--ca-hash", hash, "--bundle", c.bundle())
	unchanged := func() {
		c.t.Helper()
		c.isOf(file, 1)
		if now := c.contents(); !maps.Equal(archived, now) {
			c.t.Errorf("objects have changed: %v", same(archived, now))
		}
		c.keepsNotes(2)
	}

	c.step("changes in place are refused", func(*testing.T) {
		c.says(c.run("apply", "-f", file), exit.Machine, "from before release 1.0", "slipway destroy")
		c.says(c.run("backup", "restore", "-f", file, archive, "--yes"), exit.Machine, "from before release 1.0")
		earlier("plan") // nothing has changed, and it still reads its state directory
	})
	c.step("destroy and restore", func(*testing.T) {
		c.must("destroy", "-f", file, "--yes")
		c.must("backup", "restore", "-f", file, archive, "--identity", identity, "--ca-hash", hash, "--accept", "replace-original", "--yes")
		c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
		c.must("apply", "-f", file)
		unchanged()
	})
	c.step("the earlier program's backup is restored", func(*testing.T) {
		c.spoil()
		c.must("backup", "restore", "-f", file, earlierArchive, "--yes")
		unchanged()
	})
}
