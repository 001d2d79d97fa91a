//go:build torture

package test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// secondVersion is where the first upgrade of TestUpgrade goes.
var secondVersion = maintainedVersions[1]

// TestUpgrade takes a loaded cluster from the oldest maintained version to the default, one minor at a time, with what goes wrong on the way:
// a version too far, a file that the new version cannot start with, an apply that is killed, a power cut, and the way back.
func TestUpgrade(t *testing.T) {
	t.Setenv("KUBERNETES", oldestVersion)
	c := newCluster(t, "upgrade", "10.89.0", highlyAvailableMachines()...)
	file := c.write(highlyAvailable())
	c.must("apply", "-f", file)
	c.becomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
	before := c.loaded()
	c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1", "w-2")
	c.takeNotes()
	c.step("a version too far is refused", func(t *testing.T) {
		if secondVersion == defaultVersion {
			t.Skip("only two minor versions are maintained")
		}
		c.to(defaultVersion, "")
		if out := c.want(3, "plan", "-f", file); !strings.Contains(out, `kubernetes = "`+secondVersion+`"`) {
			t.Errorf("the hop to make first is not named:\n%s", out)
		}
	})
	c.step("a flag that the version does not know is refused", func(t *testing.T) { c.unknownFlag(file) })
	c.step("a bad flag stops at the first node, which is put back", func(t *testing.T) { c.badFlag(file) })
	c.step("an apply is killed", func(t *testing.T) {
		c.to(secondVersion, "")
		at := pointInRollout(seeded(t), 3)
		t.Logf("killed at %v (%s)", at, c.killed(at, "apply", "-f", file))
		c.onTheWay(file)
	})
	for _, version := range maintainedVersions[1 : len(maintainedVersions)-1] {
		c.step("to "+version, func(*testing.T) { c.upgrades(version, before) })
	}
	c.step("to "+defaultVersion+", with a power cut in the midst", func(t *testing.T) {
		c.to(defaultVersion, "")
		c.powerCut(file)
		c.upgrades(defaultVersion, before)
		c.keepsNotes(2)
	})
	c.step("a finished one can be taken back", func(t *testing.T) {
		start := time.Now()
		c.must("rollback", "-f", file, "--yes")
		t.Logf("taken back in %.0f s", time.Since(start).Seconds())
		c.runs(previousVersion)
		c.unlost(before)
		c.want(3, "rollback", "-f", file, "--yes")
	})
}

// to writes the file for a version, with more after what it says.
func (c *cluster) to(version, more string) string {
	c.t.Helper()
	if err := os.Setenv("KUBERNETES", version); err != nil {
		c.t.Fatal(err)
	}
	return c.write(highlyAvailable() + more)
}

func (c *cluster) upgrades(version string, before map[string]string) {
	t := c.t
	file := c.to(version, "")
	plan := c.want(2, "plan", "-f", file)
	t.Log(plan)
	r := c.run("apply", "-f", file)
	if r.code != 0 {
		t.Fatalf("exit %d\n%s", r.code, r.stderr)
	}
	t.Logf("to %s in %.0f s\n%s", version, r.took.Seconds(), r.stderr)
	c.runs(version)
	c.unlost(before)
	c.want(0, "plan", "-f", file)
}

// runs wants every node Ready at a version, able to take pods, and the cluster whole.
func (c *cluster) runs(version string) {
	c.t.Helper()
	c.becomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
	nodes := c.kubectl("get", "nodes", "--no-headers")
	if strings.Count(nodes, "v"+version) != 5 || strings.Contains(nodes, "SchedulingDisabled") {
		c.t.Errorf("not all nodes run %s and take pods:\n%s", version, nodes)
	}
}

// unknownFlag is refused by all that could bring the cluster to the version, with its place, and nothing is changed.
func (c *cluster) unknownFlag(file string) {
	t := c.t
	c.to(secondVersion, "component \"kube-apiserver\" { flags = { no-such-flag = \"1\", feature-gates = \"NoSuchGate=true\" } }\n")
	for _, args := range [][]string{{"plan", "-f", file}, {"apply", "-f", file}, {"drill", "upgrade", "-f", file, "--kubernetes", secondVersion, "--accept", "drill=upgrade"}} {
		out := c.want(3, args...)
		for _, want := range []string{"kube-apiserver of Kubernetes " + secondVersion + " has no flag --no-such-flag", "has no feature gate NoSuchGate", "cluster.hcl line"} {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("%s does not say %q:\n%s", args[0], want, out)
			}
		}
	}
	c.to(oldestVersion, "")
	c.want(0, "plan", "-f", file)
}

// badFlag is an API server that cannot start: the node is on its old version again, and the others never noticed.
func (c *cluster) badFlag(file string) {
	t := c.t
	c.to(secondVersion, "component \"kube-apiserver\" { flags = { audit-log-format = \"sideways\" } }\n")
	client, stop := c.freshly(), make(chan struct{})
	outage := c.outage(client, stop)
	r := c.run("apply", "-f", file)
	close(stop)
	if r.code != 6 {
		t.Fatalf("exit %d, want 6\n%s", r.code, r.stderr)
	}
	for _, want := range []string{"put back", "invalid audit log format sideways"} {
		if !strings.Contains(r.stderr, want) {
			t.Errorf("the error does not speak of %q:\n%s", want, r.stderr)
		}
	}
	t.Logf("stopped and put back %.0f s after apply began; longest time without an answer through the shared address %.1f s", r.took.Seconds(), (<-outage).Seconds())
	c.runs(oldestVersion)
	if n := c.voters("cp-1"); n != 3 {
		t.Errorf("%d voters", n)
	}
}

// onTheWay wants the journal to refuse what would leave the cluster between versions.
func (c *cluster) onTheWay(file string) {
	t := c.t
	c.to(oldestVersion, "")
	if out := c.want(3, "plan", "-f", file); !strings.Contains(out, "unfinished") || !strings.Contains(out, "slipway rollback") {
		t.Errorf("the change that is unfinished is not spoken of:\n%s", out)
	}
	c.to(secondVersion, "")
}

// powerCut cuts the power of the first control plane that is changed, while it is.
func (c *cluster) powerCut(file string) {
	t := c.t
	done := make(chan result, 1)
	go func() { done <- c.run("apply", "-f", file, "--timeout", "90s") }()
	var victim string
	eventually(t, 5*time.Minute, "a control plane with a manifest of the new version", func() error {
		for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
			if strings.Contains(c.exec(m, "cat", "/etc/kubernetes/manifests/kube-apiserver.yaml"), "v"+defaultVersion) {
				victim = m
				return nil
			}
		}
		return fmt.Errorf("none yet")
	})
	c.lab("kill", victim)
	r := <-done
	t.Logf("%s lost power; apply ended with exit code %d:\n%s", victim, r.code, r.stderr)
	if r.code == 0 {
		t.Error("an apply whose machine lost power ended well")
	}
	c.lab("start", victim)
	eventually(t, 4*time.Minute, "the machine back by itself", func() error { return allReady(c.client(), "cp-1", "cp-2", "cp-3", "w-1", "w-2") })
}
