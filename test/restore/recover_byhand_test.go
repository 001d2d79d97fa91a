//go:build torture

package restore

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// TestRecoverByHand loses two of three control planes of a cluster that people made by hand: the third makes a cluster of what it has,
// once it is told that the others are dead and finds nothing that speaks against it; and one of them comes back and joins anew.
func TestRecoverByHand(t *testing.T) {
	c := harness.NewCluster(t, "handrec", "10.94.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c.Bring("cp-1", "cp-2", "cp-3", "w-1")
	c.BeganByHand(planes)
	const recover = "etcd recover --yes --gone cp-2,cp-3"
	c.By("cp-1", 1, "etcd has its quorum", recover)
	before := c.Kubectl("get", "namespaces", "-o", "name")
	time.Sleep(2 * time.Second) // the last write has reached all
	c.Lab("kill", "cp-2", "cp-3")
	if out := c.Said("cp-1", "status"); !strings.Contains(out, "etcd has lost its quorum") || !strings.Contains(out, "slipway etcd recover --gone cp-2,cp-3") || strings.Contains(out, "slipway apply") {
		t.Errorf("status does not say what to do:\n%s", out)
	}
	c.By("cp-1", 1, "cannot be told from here", "etcd recover --yes --gone cp-2")
	c.By("cp-1", 1, "which is no control plane", "etcd recover --yes --gone cp-2,cp-3,cp-9")
	c.By("cp-1", 3, "nothing was changed", "etcd recover --gone cp-2,cp-3")

	killedWhen(c, "cp-1", `step [0-9]+ of [0-9]+: recover `, recover)
	if out := c.Said("cp-1", "status"); !strings.Contains(out, "is unfinished") {
		t.Errorf("status does not say so:\n%s", out)
	}
	c.By("cp-1", 0, "slipway etcd remove cp-2", recover)
	c.By("cp-1", 1, "etcd has its quorum", recover)
	if n := c.Voters("cp-1"); n != 1 {
		t.Errorf("%d voters, want 1", n)
	}
	if now := c.Kubectl("get", "namespaces", "-o", "name"); now != before {
		t.Errorf("namespaces were\n%s\nand are\n%s", before, now)
	}
	c.Answers("w-1", time.Minute)

	c.By("cp-1", 0, "", "etcd remove cp-2 --yes")
	c.By("cp-1", 0, "", "etcd remove cp-3 --yes")
	c.AwaitOutput("cp-1", "closed", "! nft list table inet slipway-restrict | grep -q "+c.At("cp-3")+" && echo closed")
	c.StartGivenUp("cp-2", "cp-3") // etcd cannot tell them any more
	c.By("cp-2", 0, "", "reset --yes --purge")
	c.By("cp-2", 0, "is a control plane of the cluster", c.Ticket("cp-2")+harness.WithCertificateKey)
	if n := c.Voters("cp-1"); n != 2 {
		t.Errorf("%d voters, want 2", n)
	}
	harness.Eventually(t, 2*time.Minute, "all healthy", func() error {
		if out := c.Said("cp-1", "status"); !strings.HasSuffix(out, "exit 0\n") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
}

// killedWhen runs slipway on a machine, and kills it once its output matches the regular expression.
func killedWhen(c *harness.Cluster, machine, pattern, arguments string) {
	c.T.Helper()
	const script = `cd /opt; : >killed.log; ./slipway %s </dev/null >killed.log 2>&1 &
		until grep -qE '%s' killed.log; do kill -0 $! || { cat killed.log; exit 1; }; sleep 0.05; done
		kill -KILL $! && rm killed.log`
	c.Exec(machine, "bash", "-c", fmt.Sprintf(script, arguments, pattern))
}
