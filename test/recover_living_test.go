//go:build torture

package test

import (
	"strings"
	"testing"
	"time"
)

// TestLivingMembersStay runs the commands that give up members against a cluster that still writes: a recovery from the one control
// plane that is cut off, and resets on machines that apply has made. No acknowledged write may be lost.
func TestLivingMembersStay(t *testing.T) {
	c := newCluster(t, "living", "10.63.3", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	file := c.write(planes(1, 2, 3))
	c.must("apply", "-f", file)
	c.bring("cp-2", "w-1")
	w := c.startWriter(200 * time.Millisecond)

	c.step("the others refuse the login", func(t *testing.T) {
		c.exec("cp-1", "nft", `add table inet cut; add chain inet cut in { type filter hook input priority -10; }
			add rule inet cut in tcp dport 2380 drop; add rule inet cut in tcp sport 2380 drop`)
		for _, m := range []string{"cp-2", "cp-3"} {
			c.exec(m, "mv", "/root/.ssh/authorized_keys", "/root/keys")
		}
		c.exec("cp-1", "sleep", "5") // its member forgets the leader
		w.await()
		if out := c.want(4, "plan", "-f", file); strings.Contains(out, "etcd recover") {
			t.Errorf("plan suggests a recovery:\n%s", out)
		}
		c.says(c.run("etcd", "recover", "-f", file, "--yes"), 1, "etcd member votes")
		c.says(c.run("etcd", "recover", "-f", file, "--yes", goneBoth), 1, "etcd member votes")
		c.exec("cp-1", "nft", "delete table inet cut")
		for _, m := range []string{"cp-2", "cp-3"} {
			c.exec(m, "mv", "/root/keys", "/root/.ssh/authorized_keys")
		}
	})
	c.step("a worker is reset", func(*testing.T) {
		c.by("w-1", 0, "kubectl delete node w-1", "reset --yes")
		c.kubectl("delete", "node", "w-1")
	})
	c.step("a control plane is reset", func(t *testing.T) {
		c.lab("kill", "cp-3")
		w.await()
		c.by("cp-2", 5, "slipway etcd remove cp-3", "reset --yes")
		c.by("cp-2", 5, "slipway etcd remove cp-3", "reset --yes --accept stale-node")
		c.kubectl("get", "node", "cp-2")
		c.must("etcd", "remove", "cp-3", "-f", file, "--yes")
		c.by("cp-2", 0, "as it was found", "reset --yes")
		if got := c.membersAt("cp-1"); got != "cp-1" {
			t.Errorf("the members are %q, want cp-1", got)
		}
	})
	c.step("apply brings all back", func(*testing.T) {
		c.lab("start", "cp-3")
		c.becomes(1, 2, 3)
	})
	w.await()
	w.check()
}
