//go:build torture

package test

import (
	"fmt"
	"strings"
	"testing"
	"time"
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
// docs/results/torture-join.md.
func TestKilledJoins(t *testing.T) {
	c := newCluster(t, "killjoin", "10.94.1", "cp-1=11", "cp-2=12")
	c.bring("cp-1", "cp-2")
	c.by("cp-1", 0, "The control plane is up", "init -f /opt/node.hcl --bundle /opt/slipway.bundle --skip-join-commands")
	c.putFile("cp-2", "key", "")
	pristine := c.inventory("cp-2")
	start := time.Now()
	c.joinsWhole()
	whole := time.Since(start)
	c.leavesWhole(pristine)
	var done []joinKill
	for _, after := range killMoments(t, killCount(t, 2), 0, whole) {
		k := joinKill{after: after}
		log := c.killedAfter("cp-2", k.after, c.ticket("cp-2")+keyed)
		k.away = c.answers("cp-1", 2*time.Minute)
		k.doing, k.left = runningStages(log), c.membership("cp-1")
		start := time.Now()
		c.joinsWhole()
		k.next = time.Since(start)
		c.leavesWhole(pristine)
		t.Logf("killed after %4.1f s (%s; etcd: %s), the next join took %.1f s", k.after.Seconds(), k.doing, k.left, k.next.Seconds())
		done = append(done, k)
	}
	c.step("a join that is given up leaves nothing", func(t *testing.T) {
		for _, after := range killMoments(t, killCount(t, 1), whole/4, whole) {
			c.killedAfter("cp-2", after, c.ticket("cp-2")+keyed)
			c.answers("cp-1", 2*time.Minute)
			c.leavesWhole(pristine)
		}
	})
	writeJoinKills(t, whole, done)
}

// joinsWhole lets cp-2 join, and wants it to be a control plane like the first.
func (c *cluster) joinsWhole() {
	c.t.Helper()
	c.by("cp-2", 0, "is a control plane of the cluster", c.ticket("cp-2")+keyed)
	for _, m := range []string{"cp-1", "cp-2"} {
		if n := c.voters(m); n != 2 {
			c.t.Fatalf("%s sees %d voters, want 2", m, n)
		}
	}
	c.asAdmin("cp-2", "wait", "--for=condition=Ready", "node", "--all", "--timeout=60s")
}

// leavesWhole takes cp-2 out again.
func (c *cluster) leavesWhole(pristine string) {
	c.t.Helper()
	c.by("cp-2", 0, "as it was found", "reset --yes --purge")
	if now := c.inventory("cp-2"); now != pristine {
		c.t.Fatalf("cp-2 is not as it was found:\n%s", diff(pristine, now))
	}
	if n := c.voters("cp-1"); n != 1 {
		c.t.Fatalf("cp-2 has left, and there are %d voters, want 1", n)
	}
}

// membership tells etcd's members in words.
func (c *cluster) membership(machine string) string {
	c.t.Helper()
	var said []string
	for _, line := range strings.Split(strings.TrimSpace(c.members(machine)), "\n") {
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
`, measuredCommit(t), time.Now().Format(time.DateOnly), whole.Seconds(), len(kills))
	for _, k := range kills {
		fmt.Fprintf(&b, "| %.1f s | %s | %.1f s | %s | %.1f s |\n", k.after.Seconds(), k.doing, k.away.Seconds(), k.left, k.next.Seconds())
	}
	fmt.Fprintf(&b, "\n%d of %d.\n", len(kills), len(kills))
	writeResult(t, "torture-join", b.String(), "KILLS", "SEED")
}
