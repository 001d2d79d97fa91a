//go:build torture

package upgrade

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/test/harness"
)

// TestRehearsal plants faults that would show only on the first control plane, or at the rollback. Each must be named
// while nothing has changed.
func TestRehearsal(t *testing.T) {
	t.Setenv("KUBERNETES", harness.PreviousVersion)
	c := harness.NewCluster(t, "rehearsal", "10.89.1", "cp-1=11")
	write := func(version, more string) string {
		t.Setenv("KUBERNETES", version)
		return c.WriteSingle(harness.NodeBlock("cp-1", "control-plane", "11") + more + "\n")
	}
	file := write(harness.PreviousVersion, "")
	c.Must("apply", "-f", file)
	before := c.Manifests("cp-1")
	refused := func(blocks string, phrases ...string) {
		c.T.Helper()
		write(harness.DefaultVersion, blocks)
		c.Says(c.Run("apply", "-f", file, "--yes"), exit.Machine, append(phrases, "failed in the rehearsal")...)
		if after := c.Manifests("cp-1"); after != before {
			c.T.Fatalf("manifests:\n%s", harness.DiffLines(before, after))
		}
	}
	for program, flag := range map[string]string{
		"etcd":                    `election-timeout = "100"`,
		"kube-apiserver":          `audit-log-format = "sideways"`,
		"kube-scheduler":          `leader-elect-renew-deadline = "45s"`,
		"kube-controller-manager": `secondary-node-eviction-rate = "slow"`,
	} {
		c.Step("a bad flag of "+program, func(*testing.T) {
			refused(`component "`+program+`" { flags = { `+flag+` } }`, program+" has ended", "--"+strings.Fields(flag)[0]+" (")
		})
	}
	c.Step("a plugin that the scheduler lacks", func(t *testing.T) {
		const config = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\n" +
			"profiles: [{plugins: {score: {enabled: [{name: Astrology}]}}}]\n"
		if err := os.WriteFile(filepath.Join(c.Dir, "scheduler.yaml"), []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		refused(`component "kube-scheduler" { files = { config = "scheduler.yaml" } }`, "Astrology", "--config (")
	})
	c.Step("an object that cannot be read", func(*testing.T) {
		const key = "/registry/podtemplates/default/ancient"
		c.Etcdctl("cp-1", `etcdctl put `+key+` '{"apiVersion":"v0","kind":"PodTemplate","metadata":{"name":"ancient"}}'`)
		refused("", "podtemplates cannot be read")
		c.Etcdctl("cp-1", "etcdctl del "+key)
		c.Want(0, "plan", "-f", write(harness.PreviousVersion, ""))
	})
	var archive string
	c.Step("the forecast is what the rollback finds", func(t *testing.T) {
		const blocks = `component "kube-apiserver" { flags = { runtime-config = "api/all=true", feature-gates = "GenericWorkload=true" } }`
		c.Must("apply", "-f", write(harness.PreviousVersion, blocks), "--yes")
		archive, _ = c.Archive(file)
		ahead := c.Must("backup", "verify", archive, "-f", file, "--bundle", harness.BundlePath(c.Root, harness.DefaultVersion))
		var p plan.Plan
		c.Run("plan", "-f", write(harness.DefaultVersion, blocks), "-o", "json").Decode(t, &p)
		t.Logf("%+v", p.Rehearsal)
		c.Must("apply", "-f", file, "--yes")
		c.RunsEtcdOf(harness.DefaultVersion, "cp-1")
		found := c.Run("rollback", "-f", file, "--dry-run")
		if (p.Rehearsal.Rollback == plan.CanRollBack) != (found.Code == exit.Changes) || p.Rehearsal.Rollback == plan.UnknownRollback ||
			strings.Count(found.Stderr, "its API server stores") != len(p.Rehearsal.Obstacles) {
			t.Errorf("exit %d\n%s", found.Code, found.Stderr)
		}
		c.Says(found, found.Code, slices.Clone(p.Rehearsal.Obstacles)...)
		for _, sentence := range append(p.Rehearsal.Findings(), p.Rehearsal.Warnings()...) {
			if !strings.Contains(ahead, sentence) {
				t.Errorf("backup verify does not say %q:\n%s", sentence, ahead)
			}
		}
	})
	c.Step("the backup from before brings the old version back", func(*testing.T) {
		c.Must("backup", "restore", "-f", write(harness.PreviousVersion, ""), archive, "--yes", "--accept", "older-backup")
		c.RunsEtcdOf(harness.PreviousVersion, "cp-1")
		c.Want(0, "plan", "-f", file)
	})
}
