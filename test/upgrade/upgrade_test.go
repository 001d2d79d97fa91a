//go:build torture

package upgrade

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// secondVersion is where the first upgrade of TestUpgrade goes.
var secondVersion = harness.MaintainedVersions[1]

// TestUpgrade takes a loaded cluster from the oldest maintained version to the default, one minor at a time, with what goes wrong on the way:
// a version too far, a file that the new version cannot start with, an apply that is killed, a power cut, and the way back.
func TestUpgrade(t *testing.T) {
	t.Setenv("KUBERNETES", harness.OldestVersion)
	c := harness.NewCluster(t, "upgrade", "10.89.0", harness.HighlyAvailableMachines()...)
	file := c.Write(harness.HighlyAvailable())
	c.Must("apply", "-f", file)
	c.BecomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
	before := c.Loaded()
	c.CopyImage("slipway.local/loadbalancer:"+c.ImageTag("loadbalancer"), "cp-1", "w-1", "w-2")
	c.TakeNotes()
	c.Step("a version too far is refused", func(t *testing.T) {
		if secondVersion == harness.DefaultVersion {
			t.Skip("only two minor versions are maintained")
		}
		c.To(harness.DefaultVersion, "")
		if out := c.Want(3, "plan", "-f", file); !strings.Contains(out, `kubernetes = "`+secondVersion+`"`) {
			t.Errorf("the hop to make first is not named:\n%s", out)
		}
	})
	c.Step("a flag that the version does not know is refused", func(t *testing.T) { unknownFlag(c, file) })
	c.Step("a bad flag stops at the first node, which is put back", func(t *testing.T) { badFlag(c, file) })
	c.Step("an apply is killed", func(t *testing.T) {
		c.To(secondVersion, "")
		at := harness.PointInRollout(harness.Seeded(t), 3)
		t.Logf("killed at %v (%s)", at, c.Killed(at, "apply", "-f", file))
		onTheWay(c, file)
	})
	for _, version := range harness.MaintainedVersions[1 : len(harness.MaintainedVersions)-1] {
		c.Step("to "+version, func(*testing.T) { upgrades(c, version, before) })
	}
	c.Step("to "+harness.DefaultVersion+", with a power cut in the midst", func(t *testing.T) {
		c.To(harness.DefaultVersion, "")
		powerCut(c, file)
		upgrades(c, harness.DefaultVersion, before)
		c.KeepsNotes(2)
	})
	c.Step("a finished one can be taken back", func(t *testing.T) {
		start := time.Now()
		c.Must("rollback", "-f", file, "--yes")
		t.Logf("taken back in %.0f s", time.Since(start).Seconds())
		runs(c, harness.PreviousVersion)
		c.Unlost(before)
		c.Want(3, "rollback", "-f", file, "--yes")
	})
}

func upgrades(c *harness.Cluster, version string, before map[string]string) {
	t := c.T
	file := c.To(version, "")
	plan := c.Want(2, "plan", "-f", file)
	t.Log(plan)
	r := c.Run("apply", "-f", file)
	if r.Code != 0 {
		t.Fatalf("exit %d\n%s", r.Code, r.Stderr)
	}
	t.Logf("to %s in %.0f s\n%s", version, r.Took.Seconds(), r.Stderr)
	runs(c, version)
	c.Unlost(before)
	c.Want(0, "plan", "-f", file)
}

// runs wants every node Ready at a version, able to take pods, and the cluster whole.
func runs(c *harness.Cluster, version string) {
	c.T.Helper()
	c.BecomesReady("cp-1", "cp-2", "cp-3", "w-1", "w-2")
	nodes := c.Kubectl("get", "nodes", "--no-headers")
	if strings.Count(nodes, "v"+version) != 5 || strings.Contains(nodes, "SchedulingDisabled") {
		c.T.Errorf("not all nodes run %s and take pods:\n%s", version, nodes)
	}
}

// unknownFlag is refused by all that could bring the cluster to the version, with its place, and nothing is changed.
func unknownFlag(c *harness.Cluster, file string) {
	t := c.T
	c.To(secondVersion, "component \"kube-apiserver\" { flags = { no-such-flag = \"1\", feature-gates = \"NoSuchGate=true\" } }\n")
	for _, args := range [][]string{{"plan", "-f", file}, {"apply", "-f", file}, {"drill", "upgrade", "-f", file, "--kubernetes", secondVersion, "--accept", "drill=upgrade"}} {
		out := c.Want(3, args...)
		for _, want := range []string{"kube-apiserver of Kubernetes " + secondVersion + " has no flag --no-such-flag", "has no feature gate NoSuchGate", "cluster.hcl line"} {
			if !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
				t.Errorf("%s does not say %q:\n%s", args[0], want, out)
			}
		}
	}
	c.To(harness.OldestVersion, "")
	c.Want(0, "plan", "-f", file)
}

// badFlag is an API server that cannot start: the node is on its old version again, and the others never noticed.
func badFlag(c *harness.Cluster, file string) {
	t := c.T
	c.To(secondVersion, "component \"kube-apiserver\" { flags = { audit-log-format = \"sideways\" } }\n")
	client, stop := c.Freshly(), make(chan struct{})
	outage := c.Outage(client, stop)
	r := c.Run("apply", "-f", file, "--accept", "failed-rehearsal")
	close(stop)
	if r.Code != 6 {
		t.Fatalf("exit %d, want 6\n%s", r.Code, r.Stderr)
	}
	for _, want := range []string{"put back", "invalid audit log format sideways"} {
		if !strings.Contains(r.Stderr, want) {
			t.Errorf("the error does not speak of %q:\n%s", want, r.Stderr)
		}
	}
	t.Logf("stopped and put back %.0f s after apply began; longest time without an answer through the shared address %.1f s", r.Took.Seconds(), (<-outage).Seconds())
	runs(c, harness.OldestVersion)
	if n := c.Voters("cp-1"); n != 3 {
		t.Errorf("%d voters", n)
	}
}

// onTheWay wants the journal to refuse what would leave the cluster between versions.
func onTheWay(c *harness.Cluster, file string) {
	t := c.T
	c.To(harness.OldestVersion, "")
	if out := c.Want(3, "plan", "-f", file); !strings.Contains(out, "unfinished") || !strings.Contains(out, "slipway rollback") {
		t.Errorf("the change that is unfinished is not spoken of:\n%s", out)
	}
	c.To(secondVersion, "")
}

// powerCut cuts the power of the first control plane that is changed, while it is.
func powerCut(c *harness.Cluster, file string) {
	t := c.T
	done := make(chan harness.Result, 1)
	go func() { done <- c.Run("apply", "-f", file, "--timeout", "90s") }()
	var victim string
	harness.Eventually(t, 5*time.Minute, "a control plane with a manifest of the new version", func() error {
		for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
			if strings.Contains(c.Exec(m, "cat", "/etc/kubernetes/manifests/kube-apiserver.yaml"), "v"+harness.DefaultVersion) {
				victim = m
				return nil
			}
		}
		return fmt.Errorf("none yet")
	})
	c.Lab("kill", victim)
	r := <-done
	t.Logf("%s lost power; apply ended with exit code %d:\n%s", victim, r.Code, r.Stderr)
	if r.Code == 0 {
		t.Error("an apply whose machine lost power ended well")
	}
	c.Lab("start", victim)
	harness.Eventually(t, 4*time.Minute, "the machine back by itself", func() error { return harness.AllReady(c.Client(), "cp-1", "cp-2", "cp-3", "w-1", "w-2") })
}
