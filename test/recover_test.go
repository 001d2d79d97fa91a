//go:build torture

package test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/slipway/slipway/internal/statedir"
)

// TestRecover loses two of three control planes in three ways, and returns to three each time. First the two come back before a
// recovery has finished. Then their data is damaged. Last, they have gone on without the survivor, and its recovery is killed.
// KILLS says how often (1).
func TestRecover(t *testing.T) {
	c := newCluster(t, "recover", "10.62.1", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	file := c.write(planes(1, 2, 3))
	c.must("apply", "-f", file)
	c.becomesReady("cp-1", "cp-2", "cp-3", "w-1")
	before := c.loaded()
	c.step("refusals", func(*testing.T) { c.refusesToRecover(file) })
	c.step("the lost come back", func(*testing.T) { c.comesBack(file, before) })
	var whole time.Duration // that a recovery takes
	c.step("damaged", func(*testing.T) { whole = c.recoversDamaged(file, before) })
	c.step("behind", func(*testing.T) { c.recoversBehind(file, before, whole) })
}

// goneBoth confirms that the two control planes which the tests switch off are dead.
const goneBoth = "--gone=cp-2,cp-3"

// refusesToRecover loses two of three, and checks what the commands say before and after that. The two stay off.
func (c *cluster) refusesToRecover(file string) {
	c.t.Helper()
	if out := c.want(1, "etcd", "recover", "-f", file, "--yes"); !strings.Contains(out, "etcd has its quorum") {
		c.t.Errorf("recover of a cluster that is well:\n%s", out)
	}
	time.Sleep(2 * time.Second) // the last write has reached all
	c.lab("kill", "cp-2")
	c.lab("kill", "cp-3")
	c.want(5, "status", "-f", file)
	for _, verb := range []string{"plan", "apply"} {
		start := time.Now()
		out := c.want(5, verb, "-f", file)
		if !strings.Contains(out, "slipway etcd recover") || time.Since(start) > time.Minute {
			c.t.Errorf("%s took %s:\n%s", verb, time.Since(start), out)
		}
	}
	// One that is back with its disk is a quorum with the other.
	c.lab("start", "cp-2")
	eventually(c.t, 2*time.Minute, "a quorum of two", func() error {
		_, err := c.client().CoreV1().Nodes().List(c.t.Context(), metav1.ListOptions{}) // which etcd answers with a quorum only
		return err
	})
	c.want(1, "etcd", "recover", "-f", file, "--yes")
	c.lab("kill", "cp-2")

	if out := c.want(3, "etcd", "recover", "-f", file, goneBoth); !strings.Contains(out, "nothing was changed") || !strings.Contains(out, "cp-1 becomes the only member") {
		c.t.Errorf("recover without an answer:\n%s", out)
	}
}

// recoversKilled kills recover, and then lets it finish. What was done before a kill is not done again, so the moments are
// taken from the first two thirds of what an undisturbed recovery takes.
func (c *cluster) recoversKilled(file string, whole time.Duration) {
	t := c.t
	for _, after := range killMoments(t, killCount(t, 1), 0, whole*2/3) {
		doing := c.killed(killPoint{delay: after}, "etcd", "recover", "-f", file, "--yes", goneBoth)
		if doing == finished {
			return
		}
		half := c.run("apply", "-f", file)
		t.Logf("killed after %.1f s (%s), apply then exit %d", after.Seconds(), doing, half.code)
		if c.halfRecovered() {
			c.says(half, 5, "is unfinished", "slipway etcd recover -f")
		} else { // it had not begun yet
			c.says(half, 5, "has lost its quorum", "slipway etcd recover ")
		}
	}
	r := c.run("etcd", "recover", "-f", file, "--yes", goneBoth)
	if r.code != 0 && !strings.Contains(r.stderr, "etcd has its quorum") {
		t.Fatalf("recover: exit %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	t.Logf("the next recover took %.1f s", r.took.Seconds())
}

// halfRecovered is whether the state directory keeps a recovery that is unfinished.
func (c *cluster) halfRecovered() bool {
	c.t.Helper()
	dir, err := statedir.OpenReadOnly(filepath.Join(c.dir, ".slipway", c.name))
	if err != nil {
		c.t.Fatal(err)
	}
	return dir.State().Unfinished.Recovery != nil
}

// comesBack kills a recover half way, and lets the others come back with their data: it is not gone on with, but called off. Early, the
// survivor is put back; late, it is a cluster of its own, which is given up for that of the others.
func (c *cluster) comesBack(file string, before map[string]string) {
	t := c.t
	for _, late := range seededSample(t, killCount(t, 1), []bool{false, true}) {
		c.lab("kill", "cp-2", "cp-3")
		c.halfWay(file, late)
		c.lab("start", "cp-2", "cp-3")
		c.says(c.run("apply", "-f", file), 5, "is unfinished")
		if s := c.run("status", "-f", file); s.code == 0 || !strings.Contains(s.stdout+s.stderr, "is unfinished") {
			t.Errorf("status, exit %d, does not say so:\n%s%s", s.code, s.stdout, s.stderr)
		}
		c.says(c.run("etcd", "recover", "-f", file, "--yes"), 5, "came back with data", "--abandon")
		c.says(c.run("etcd", "recover", "-f", file, "--abandon"), 3, "is called off", "nothing was changed")
		c.must("etcd", "recover", "-f", file, "--abandon", "--yes")
		c.says(c.run("etcd", "recover", "-f", file, "--abandon", "--yes"), 1, "no recovery is unfinished")
		c.becomes(1, 2, 3)
		c.unlost(before)
	}
}

// halfWay kills recovers until one has begun: before or after the survivor is a cluster of its own.
func (c *cluster) halfWay(file string, late bool) {
	c.t.Helper()
	path := filepath.Join(c.dir, ".slipway", c.name, "state.json")
	cmd := exec.Command(c.binary, "etcd", "recover", "-f", file, "--yes", goneBoth)
	cmd.Dir = c.dir
	if err := cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	want := `"survivor"`
	if late {
		want = `"forced": true`
	}
	for deadline := time.Now().Add(4 * time.Minute); time.Now().Before(deadline); {
		if text, err := os.ReadFile(path); err == nil && strings.Contains(string(text), want) {
			break
		}
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(4 * time.Second) // the survivor's etcd is being stopped, or started
	if err := cmd.Process.Kill(); err != nil {
		c.t.Fatal(err)
	}
	_ = cmd.Wait() // killed is no error here
	if text, err := os.ReadFile(path); err != nil || !strings.Contains(string(text), want) {
		c.t.Fatalf("the recovery is not half way: %v", err)
	}
}

// recovered wants the only control plane to have all that was written, and what it had before beside it.
func (c *cluster) recovered(before map[string]string) {
	c.t.Helper()
	if got := c.membersAt("cp-1"); got != "cp-1" {
		c.t.Errorf("members are %q", got)
	}
	c.unlost(before)
	if out := c.exec("cp-1", "sh", "-c", "cd /var/lib/etcd; ls -d removed-*/member >/dev/null && ls | grep -v ^removed-"); strings.TrimSpace(out) != "member" {
		c.t.Errorf("beside the data recover left:\n%s", out)
	}
}

// growsBack lets the lost come back with their old data, which is a quorum of what they know: they are told that they were removed.
// Then apply takes them in again.
func (c *cluster) growsBack(before map[string]string) {
	c.t.Helper()
	c.lab("start", "cp-2", "cp-3")
	time.Sleep(30 * time.Second)
	for _, m := range []string{"cp-2", "cp-3"} {
		if out := c.etcdctl(m, "etcdctl --command-timeout=3s get --prefix /registry/namespaces --keys-only 2>&1 || echo none"); !strings.Contains(out, "none") {
			c.t.Errorf("%s is a cluster of its own:\n%s", m, out)
		}
	}
	c.becomes(1, 2, 3)
	c.unlost(before)
}
