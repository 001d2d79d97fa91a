//go:build torture

package join

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// joinKill is one killed join of a control plane and the one after it.
type joinKill struct {
	after time.Duration // since the start of the process
	doing string        // the stages that it was in
	away  time.Duration // until the API answered at the endpoint again
	left  string        // etcd's members then, as the first control plane sees them
	next  time.Duration // how long the join after it took
}

// TestKilledJoins kills the join of a control plane with SIGKILL, twice or as often as KILLS says. It wants the cluster
// served meanwhile, the next join to end with two voters, and reset to leave one. The result is written to
// build/results/killed-joins.md.
func TestKilledJoins(t *testing.T) {
	c := harness.NewCluster(t, "killjoin", "10.94.1", "cp-1=11", "cp-2=12")
	c.Bring("cp-1", "cp-2")
	c.By("cp-1", 0, "The control plane is up", "init -f /opt/node.hcl --bundle /opt/slipway.bundle --skip-join-commands")
	c.PutFile("cp-2", "key", "")
	pristine := c.Inventory("cp-2")
	start := time.Now()
	joinsWhole(c)
	whole := time.Since(start)
	leavesWhole(c, pristine)
	var done []joinKill
	for _, after := range harness.KillMoments(t, harness.KillCount(t, 2), 0, whole) {
		k := joinKill{after: after}
		log := c.KilledAfter("cp-2", k.after, c.Ticket("cp-2")+harness.WithCertificateKey)
		k.away = c.Answers("cp-1", 2*time.Minute)
		k.doing, k.left = harness.LastStep(log), membership(c, "cp-1")
		start := time.Now()
		joinsWhole(c)
		k.next = time.Since(start)
		leavesWhole(c, pristine)
		t.Logf("killed after %4.1f s (%s; etcd: %s), the next join took %.1f s", k.after.Seconds(), k.doing, k.left, k.next.Seconds())
		done = append(done, k)
	}
	c.Step("a join that is given up leaves nothing", func(t *testing.T) {
		for _, after := range harness.KillMoments(t, harness.KillCount(t, 1), whole/4, whole) {
			c.KilledAfter("cp-2", after, c.Ticket("cp-2")+harness.WithCertificateKey)
			c.Answers("cp-1", 2*time.Minute)
			leavesWhole(c, pristine)
		}
	})
	writeJoinKills(t, whole, done)
}

// joinsWhole lets cp-2 join, and wants it to be a control plane like the first.
func joinsWhole(c *harness.Cluster) {
	c.T.Helper()
	c.By("cp-2", 0, "is a control plane of the cluster", c.Ticket("cp-2")+harness.WithCertificateKey)
	for _, m := range []string{"cp-1", "cp-2"} {
		if n := c.Voters(m); n != 2 {
			c.T.Fatalf("%s sees %d voters, want 2", m, n)
		}
	}
	c.AsAdmin("cp-2", "wait", "--for=condition=Ready", "node", "--all", "--timeout=60s")
}

// leavesWhole takes cp-2 out again.
func leavesWhole(c *harness.Cluster, pristine string) {
	c.T.Helper()
	c.By("cp-2", 0, "as it was found", "reset --yes --purge")
	if now := c.Inventory("cp-2"); now != pristine {
		c.T.Fatalf("cp-2 is not as it was found:\n%s", harness.DiffLines(pristine, now))
	}
	if n := c.Voters("cp-1"); n != 1 {
		c.T.Fatalf("cp-2 has left, and there are %d voters, want 1", n)
	}
}

// membership tells etcd's members in words.
func membership(c *harness.Cluster, machine string) string {
	c.T.Helper()
	var said []string
	for _, line := range strings.Split(strings.TrimSpace(c.Members(machine)), "\n") {
		f := strings.Split(line, ", ") // ID, status, name, peer URLs, client URLs, learner
		name, kind := f[2], "voter"
		if f[5] == "true" {
			kind = "learner"
		}
		if name == "" {
			name, kind = "one", kind+" that has not started"
		}
		said = append(said, name+" "+kind)
	}
	return strings.Join(said, ", ")
}

func writeJoinKills(t *testing.T, whole time.Duration, kills []joinKill) {
	t.Helper()
	var b strings.Builder
	fmt.Fprintf(&b, `# Torture: the join of a control plane killed at random moments

Written by `+"`make torture`"+` (TestKilledJoins), commit %s, %s. An undisturbed join took %.1f s.
The test divides that time into %d equal parts, and kills one join at a random moment of each.

A second control plane joins a cluster that has one. `+"`slipway join --control-plane`"+` is killed with SIGKILL and run again. Then
`+"`slipway reset`"+` removes the machine for the next row. Each time, the API answered after the kill, and the next join ended with exit code 0.
Both nodes were Ready, and each saw two voters. The reset left one voter, and restored the machine. A reset directly after a kill did the same.

| killed after | in the stages | the API answered again after | etcd's members then | next join took |
|---|---|---|---|---|
`, harness.MeasuredCommit(t), time.Now().Format(time.DateOnly), whole.Seconds(), len(kills))
	for _, k := range kills {
		fmt.Fprintf(&b, "| %.1f s | %s | %.1f s | %s | %.1f s |\n", k.after.Seconds(), k.doing, k.away.Seconds(), k.left, k.next.Seconds())
	}
	fmt.Fprintf(&b, "\n%d of %d.\n", len(kills), len(kills))
	harness.WriteResult(t, "killed-joins", b.String())
}
