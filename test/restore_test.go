//go:build torture

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestRestore brings a cluster back on its machines with a restore that is killed, then with another operator in the way, and then on
// new machines, the three control planes being dead and the state directory lost. KILLS says how often it is killed (1).
func TestRestore(t *testing.T) {
	c := newCluster(t, "res", "10.64.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	body := func(more ...string) string {
		out := "load_balancer \"vip\" {}\n"
		for _, last := range more {
			out += nodeBlock("cp-"+last[1:], "control-plane", last)
		}
		return out + nodeBlock("w-1", "worker", "21")
	}
	file := c.write(body("11", "12", "13"))
	c.must("apply", "-f", file)
	c.becomesReady("cp-1", "cp-2", "cp-3", "w-1")
	c.inhabit()
	c.must("token", "create", "--print-join-command", "-f", file) // from then on the cluster keeps its declaration itself
	a, key := c.archive(file)
	archived, pods := c.contents(), c.running()
	watched := c.informed()
	revision := c.revision()
	c.spoil()
	c.restoreRefuses(file, a, key, body("11", "12", "13"))

	c.restoresKilled(t, file, a, archived, pods)
	c.expired(revision)
	eventually(t, time.Minute, "an informer from before sees what there is", func() error { return same(archived, watched()) })

	t.Run("two operators", func(t *testing.T) {
		c.twoOperators(t, file, a, archived)
		c.oneAtATime(t, file)
	})
	t.Run("new machines", func(t *testing.T) { c.restoresElsewhere(t, a, key, archived, pods, body) })
}

// restoresKilled kills restores of a cluster that was spoiled, and wants the next to finish each time.
func (c *cluster) restoresKilled(t *testing.T, file, a string, archived, pods map[string]string) {
	for i, after := range killMoments(t, killCount(t, 1), 0, time.Minute) {
		if i > 0 {
			c.spoil()
		}
		doing := c.killed(killPoint{delay: after}, "backup", "restore", "-f", file, a, "--yes")
		half := c.run("apply", "-f", file)
		if half.code == 3 {
			c.says(half, 3, "is unfinished", "slipway backup restore ")
			if s := c.run("status", "-f", file); !strings.Contains(s.stdout+s.stderr, "is unfinished") {
				t.Errorf("status does not say so:\n%s%s", s.stdout, s.stderr)
			}
		}
		r := c.run("backup", "restore", "-f", file, a, "--yes")
		if r.code != 0 {
			t.Fatalf("restore after a kill at %s (%s): exit %d\n%s", after.Round(time.Millisecond), doing, r.code, r.stderr)
		}
		t.Logf("killed after %.1f s (%s), apply then exit %d, the next restore took %.1f s", after.Seconds(), doing, half.code, r.took.Seconds())
		c.restoredTo(archived, pods, file, "cp-1", "cp-2", "cp-3", "w-1")
	}
}

// restoresElsewhere loses all control planes and the operator's state, and restores on new machines at new addresses.
func (c *cluster) restoresElsewhere(t *testing.T, a, key string, archived, pods map[string]string, body func(...string) string) {
	c.labUp("cp-4=14", "cp-5=15", "cp-6=16") // which would start the others again
	c.lab("kill", "cp-1", "cp-2", "cp-3")
	hash := c.caHash("w-1")
	if err := os.Rename(filepath.Join(c.dir, ".slipway"), filepath.Join(c.dir, "lost")); err != nil {
		t.Fatal(err)
	}
	file := c.write(body("14", "15", "16"))
	c.says(c.run("backup", "restore", "-f", file, a, "--yes"), 3, "neither the state directory nor a control plane has", "--identity")
	c.says(c.run("backup", "restore", "-f", file, a, "--identity", key, "--yes"), 3, "nothing but the backup itself says", "--ca-hash")
	c.says(c.run("backup", "restore", "-f", file, a, "--identity", key, "--ca-hash", hash, "--accept=replace-original", "--yes"), 4, "cp-1", "does not answer", "--gone cp-1")
	restore := []string{"backup", "restore", "-f", file, a, "--identity", key, "--ca-hash", hash, "--gone", "cp-1,cp-2,cp-3", "--yes"}
	c.says(c.run(restore...), 4, "w-1", "belongs to the original of this copy", "--accept replace-original")
	r := c.run(append(restore, "--accept=replace-original")...)
	if r.code != 0 {
		t.Fatalf("restore: exit %d\n%s", r.code, r.stderr)
	}
	t.Logf("restored on new machines in %.1f s", r.took.Seconds())
	if r.took > 10*time.Minute {
		t.Errorf("it took %s", r.took)
	}
	c.restoredTo(archived, pods, file, "cp-4", "cp-5", "cp-6", "w-1")
	declared := c.asAdmin("cp-4", "-n", "kube-system", "get", "configmap", "slipway", "-o", "yaml")
	if strings.Contains(declared, `"cp-1"`) || !strings.Contains(declared, `"cp-4"`) {
		t.Errorf("those who join are told of other control planes:\n%s", declared)
	}
}
