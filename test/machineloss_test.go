//go:build torture

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/drill/report"
)

// TestMachineLoss gives a running cluster its cloud controller, and then takes workers away in every way.
func TestMachineLoss(t *testing.T) {
	c := newCluster(t, "loss", "10.70.0", "cp-1=11", "w-1=21", "w-2=22", "w-3=23", "w-4=24")
	workers := []string{"w-1", "w-2", "w-3", "w-4"}
	declare := func(top string, of func(worker string) string) string {
		top += nodeBlock("cp-1", "control-plane", "11")
		for _, w := range workers {
			top += nodeBlock(w, "worker", lastOctet(w), of(w))
		}
		return c.writeSingle(top)
	}
	file := declare("cloud { enabled = false }\n", func(string) string { return "" })
	c.must("apply", "-f", file)
	c.step("an existing cluster gets the controller", func(t *testing.T) {
		c.kubectl("patch", "node", "w-2", "-p", `{"spec": {"providerID": "other://7"}}`)
		for _, zone := range []string{"a", "b"} {
			declare("", func(w string) string { return fmt.Sprintf("zone = %q\n", zone) + c.bmcBlock(w) })
			c.must("apply", "-f", file)
			c.becomesHealthy(file)
			c.want(0, "plan", "-f", file)
			c.nodeBecomes("w-1", "slipway://loss/w-1 "+zone)
		}
		c.nodeBecomes("w-2", "other://7 b")
	})
	c.step("the controller initialises a new Node", func(*testing.T) {
		c.registersAgain("w-4")
		c.nodeBecomes("w-4", "slipway://loss/w-4 b")
		c.becomesHealthy(file)
	})
	c.part("a worker cannot attract the controller", func(*testing.T) { c.podNetworkIsConfined() })
	c.startLedgers()
	c.step("two of four workers are cut off at once", func(*testing.T) {
		c.lab("disconnect", "w-1", "w-2")
		nextFault := time.After(90 * time.Second) // an earlier one would count as part of this
		c.statusSays(file, "not fenced: w-1 fell silent", "not fenced: w-2 fell silent")
		c.says(c.run("node", "lost", "w-1", "-f", file, "--yes"), 4, "is not off")
		c.says(c.run("node", "power", "status", "-f", file), 0, "w-1 on", "w-2 on")
		c.lab("connect", "w-1", "w-2")
		c.becomesHealthy(file)
		<-nextFault
	})
	c.step("a machine that is cut off is fenced", func(*testing.T) {
		w := c.nodeOf("ledger-0")
		c.ledgerMoves(func() { c.lab("disconnect", w) })
		c.says(c.run("node", "power", "status", w, "-f", file), 0, w+" off")
		c.says(c.run("status", "-f", file), 1, "slipway node power on "+w)
		c.must("node", "power", "on", w, "-f", file)
		c.becomesHealthy(file)
	})
	c.step("a machine loses power in the drill", func(t *testing.T) {
		var report report.Report
		r := c.run("drill", "power-loss", "-f", file, "--accept", "drill="+c.name, "-o", "json")
		if r.decode(t, &report); report.Failure != "" || report.Recovery.Moved == 0 || report.Recovery.Whole == 0 || len(report.Writes.Lost) > 0 {
			t.Errorf("%+v\n%s", report.Goals, r.stderr)
		}
		t.Logf("the pod ran elsewhere after %.1f s, all was whole after %.1f s; goals missed: %v", report.Recovery.Moved, report.Recovery.Whole, report.Missed())
	})
	c.step("broken BMCs are reported, and an operator moves the pods", func(t *testing.T) {
		dead := slices.Compact([]string{c.nodeOf("ledger-0"), c.nodeOf("archive-0")})
		if err := os.WriteFile(filepath.Join(c.labDir(), "wrong"), []byte("wrong"), 0o600); err != nil {
			t.Fatal(err)
		}
		slips := map[string][2]string{"w-1": {"bmc-password", "wrong"}, "w-2": {":8623", ":8624"}, "w-3": {"ca =", "# ca ="}, "w-4": {`"w-4"`, `"w-9"`}}
		declare("", func(w string) string { return strings.Replace(c.bmcBlock(w), slips[w][0], slips[w][1], 1) })
		c.must("apply", "-f", file)
		c.statusSays(file, "refuses the user or the password", "BMC cannot be reached", "is not trusted", "has no system")
		c.says(c.run("node", "lost", dead[0], "-f", file, "--yes"), 4, "has sent a heartbeat")
		c.lab("kill", dead...)
		c.statusSays(file, "slipway node lost "+dead[0], "pod default/archive-0 cannot move", "claim data-archive-0")
		if now := c.nodeOf("ledger-0"); now != dead[0] {
			t.Fatalf("the pod moved to %s, although nothing is known of its machine", now)
		}
		declare("", func(string) string { return "" })
		c.says(c.run("node", "lost", dead[0], "-f", file), 3, "nothing was changed")
		c.ledgerMoves(func() { c.must("node", "lost", dead[0], "-f", file, "--yes") })
		c.lab("start", dead...)
		c.must("apply", "-f", file)
		c.becomesHealthy(file)
	})
}

// bmcBlock declares the lab's BMC for a worker that may be fenced.
func (c *cluster) bmcBlock(worker string) string {
	return fmt.Sprintf("bmc {\n address = \"NET.1:8623\"\n system = %q\n user = \"admin\"\n password_file = \"lab/bmc-password\"\n ca = \"lab/bmc.crt\"\n fence = true\n}", worker)
}

// registersAgain deletes a Node, and lets its kubelet make a new one after a reboot.
func (c *cluster) registersAgain(name string) {
	c.kubectl("drain", name, "--ignore-daemonsets", "--delete-emptydir-data")
	c.kubectl("delete", "node", name)
	c.lab("kill", name)
	c.lab("start", name)
	c.kubectl("wait", "--for=create", "node/"+name, "--timeout=2m")
}

// nodeBecomes waits until a Node has that provider ID and zone, and no taint.
func (c *cluster) nodeBecomes(name, want string) {
	c.t.Helper()
	eventually(c.t, 2*time.Minute, name+" as "+want, func() error {
		if got := c.kubectl("get", "node", name, "-o", `jsonpath={.spec.providerID} {.metadata.labels.topology\.kubernetes\.io/zone}{.spec.taints}`); got != want {
			return fmt.Errorf("it is %s", got)
		}
		return nil
	})
}
