//go:build torture

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestTeam has two operators and a CI job work on one cluster, with old files and old state directories.
func TestTeam(t *testing.T) {
	c := newCluster(t, "team", "10.57.0", "cp-1=11", "cp-2=12", "cp-3=13")
	one := "load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11")
	three := one + nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13")
	const name = "pki {\n  extra_sans = [\"api.example.com\"]\n}\n"
	alice := c.write(one)
	write := func(body string) { // with the manifests
		c.write(body)
		c.replaceIn(alice, "  bundle ", "  manifests = [\"addons/*.yaml\"]\n  bundle ")
	}
	c.must("apply", "-f", alice)
	bob := c.checkout("bob", true)

	c.part("a file of another name cannot destroy it", func(*testing.T) { c.strangerCannotDestroy() })
	c.step("an old checkout deletes no manifests", func(t *testing.T) {
		if err := os.Mkdir(filepath.Join(c.dir, "addons"), 0o700); err != nil {
			t.Fatal(err)
		}
		secret := "{apiVersion: v1, kind: Secret, metadata: {name: db, namespace: default}, stringData: {password: x}}\n"
		if err := os.WriteFile(filepath.Join(c.dir, "addons", "db.yaml"), []byte(secret), 0o600); err != nil {
			t.Fatal(err)
		}
		write(one + "address_pool \"lan\" {\n  addresses = [\"NET.200-NET.210\"]\n}\n")
		c.must("apply", "-f", alice)
		c.says(c.run("plan", "-f", bob), 2, c.dir+"/.slipway/team", "(serial 2)", "Secret default/db", `address_pool "lan"`, "This file is an earlier one")
		c.says(c.run("apply", "-f", bob, "--yes"), 3, "nothing was changed", "--accept revert=2")
		c.says(c.run("apply", "-f", bob, "--yes", "--accept", "revert=1"), 3, "nothing was changed")
		c.asAdmin("cp-1", "get", "secret", "db")
		c.must("apply", "-f", bob, "--yes", "--accept", "revert=2")
		if out := c.asAdmin("cp-1", "get", "secrets", "-o", "name"); out != "" {
			t.Errorf("with consent, there is still %s", out)
		}
		write(one)
		c.says(c.run("apply", "-f", alice, "--yes"), 3, "/bob/.slipway/team", "Secret default/db")
		c.must("apply", "-f", alice, "--accept", "revert=3")
	})
	c.step("an old state directory replaces no certificate", func(t *testing.T) {
		write(one + name)
		bob = c.checkout("bob", true)
		c.must("apply", "-f", alice)
		c.says(c.run("plan", "-f", bob), 0, "No changes", "(serial 5)")
	})
	c.step("an old checkout removes no control plane", func(t *testing.T) {
		write(three + name)
		c.must("apply", "-f", alice)
		c.says(c.run("apply", "-f", bob, "--yes"), 3, "nothing was changed", `node "cp-2", node "cp-3"`)
		if holders := c.holders("cp-1", "cp-2", "cp-3"); len(holders) != 1 || c.voters("cp-1") != 3 {
			t.Errorf("holders of the endpoint: %v", holders)
		}
		c.replaceIn(bob, "pki {", strings.ReplaceAll(strings.TrimPrefix(three, one), "NET", c.net)+"pki {")
		c.says(c.run("plan", "-f", bob), 0, "No changes")
	})
	c.part("an old checkout does not downgrade", func(t *testing.T) {
		old := c.checkout("old", false)
		c.replaceIn(old, `kubernetes = "`+kubernetesVersion(), `kubernetes = "`+oldestVersion)
		c.says(c.run("plan", "-f", old), 3, "The cluster runs "+kubernetesVersion())
	})
	c.step("a CI job finishes an apply from a saved plan, and keeps no key", func(t *testing.T) {
		write(three + strings.Replace(name, `"]`, `", "ci.example.com"]`, 1))
		c.killedAt(`cp-. +control-planes +done`, "apply", "-f", alice)
		planner, saved := c.checkout("pull-request", false), filepath.Join(c.dir, "pull-request", "saved.plan")
		c.says(c.run("plan", "-f", planner, "--keys-in-memory", "--out", saved), 2, "is unfinished")
		if err := os.RemoveAll(filepath.Join(filepath.Dir(planner), ".slipway")); err != nil {
			t.Fatal(err)
		}
		c.must("apply", saved, "--keys-in-memory", "--yes=false")
		c.want(0, "plan", "-f", planner, "--keys-in-memory")
		c.want(0, "plan", "-f", alice)
		c.becomesHealthy(planner)
		c.hasNoKeys(planner)
	})
	c.part("another operator finishes an apply to a cluster that is down", func(t *testing.T) {
		for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
			c.exec(m, "sh", "-c", "systemctl stop kubelet; pkill -KILL -f ^kube-apiserver")
		}
		c.killedAt(`cp-. +control-planes +started`, "apply", "-f", alice)
		ci := c.checkout("ci", false)
		c.must("apply", "-f", ci, "--keys-in-memory")
		c.becomesHealthy(ci)
	})
	c.part("destroy from an old checkout finds every machine", func(t *testing.T) {
		c.write(one)
		c.must("destroy", "-f", c.checkout("last", false), "--yes", "--purge")
		for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
			c.exec(m, "test", "!", "-e", "/var/lib/slipway")
		}
	})
}

// TestCopyLeavesTheOriginalAlone restores a copy from the original's own folder while the original is out of reach.
func TestCopyLeavesTheOriginalAlone(t *testing.T) {
	c := newCluster(t, "copy", "10.56.0", "cp-1=11", "cp-2=12", "w-1=21")
	original := c.writeSingle(nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"))
	c.must("apply", "-f", original)
	archive, _ := c.archive(original)
	c.writeSingle(nodeBlock("cp-2", "control-plane", "12"))
	rehearsal := c.checkout("rehearsal", true)
	c.writeSingle(nodeBlock("cp-2", "control-plane", "12") + nodeBlock("w-1", "worker", "21"))
	careless := c.checkout("careless", true)
	c.writeSingle(nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"))

	c.says(c.run("backup", "restore", "-f", rehearsal, archive, "--yes"), 4, "cp-1", "belongs to the original", "--accept replace-original")
	c.lab("disconnect", "cp-1")
	c.says(c.run("backup", "restore", "-f", careless, archive, "--gone", "cp-1", "--yes"), 4, "w-1", "belongs to the original of this copy")
	c.says(c.run("backup", "restore", "-f", rehearsal, archive, "--gone", "cp-1", "--yes"), 0, "This is a copy")
	c.lab("connect", "cp-1")
	c.says(c.run("apply", "-f", rehearsal), 0, "cp-1: it belongs to the original")
	c.becomesHealthy(original)
	c.want(0, "plan", "-f", original)

	mixed := c.checkout("mixed", true) // the original's keys, and the copy's machine
	c.replaceIn(mixed, c.net+".11", c.net+".12")
	c.replaceIn(mixed, `"cp-1"`, `"cp-2"`)
	c.says(c.run("destroy", "-f", mixed, "--yes"), 4, "a restored copy")

	c.lab("disconnect", "cp-1")
	c.replaceIn(rehearsal, `node "cp-2"`, strings.ReplaceAll(nodeBlock("w-1", "worker", "21"), "NET", c.net)+`node "cp-2"`)
	c.says(c.run("apply", "-f", rehearsal), 4, "w-1", "--accept replace-original")
	c.lab("connect", "cp-1")
	c.says(c.run("apply", "-f", rehearsal, "--accept=replace-original", "--yes=false"), 3, "nothing was changed", "gets the identity of its original")
	c.says(c.run("apply", "-f", rehearsal), 4, "w-1", "--accept replace-original")
	c.must("apply", "-f", rehearsal, "--accept=replace-original")
	c.exec("cp-1", "test", "!", "-e", "/etc/kubernetes/manifests")
	c.becomesHealthy(rehearsal)
	c.want(0, "plan", "-f", rehearsal)
}
