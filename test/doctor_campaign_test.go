//go:build torture

package test

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/check/status"
)

// injected is an entry of a file in faults/.
type injected struct {
	Name     string
	Machine  string   // where Do and Undo run
	Do, Undo string   // scripts
	First    []string // regular expressions that all match a finding which names the root cause
	Remedies int      // how many remedies, each of the finding that is then first, must end the fault; 0 runs none
}

const faultTools = ownMember + `export KUBECONFIG=/etc/kubernetes/admin.conf
nft() { crictl exec $(crictl ps -q --name kube-proxy) nft "$@"; }
`

// TestDoctor injects faults one at a time, and notes what doctor names first. DOCTOR_FAULTS chooses some by a regular expression.
// DOCTOR_RECORD names a directory that gets the evidence, for the tests of internal/check/diagnose.
func TestDoctor(t *testing.T) {
	c := newCluster(t, "doctor", "10.72.0", highlyAvailableMachines()...)
	c.must("apply", "-f", c.write(highlyAvailable()+baseline)) // doctor warns without a Pod Security level
	tools := faultTools + "PAUSE=" + c.imageRef("pause") + " COREDNS=" + c.imageRef("coredns") + "\n"
	c.kubectl("create", "namespace", "shop")
	c.createInShop(c.webShop(2))
	c.inShop("rollout", "status", "deployment/web", "--timeout=3m")
	c.doctorFindsNothing()
	c.etcdHasPriority("cp-1")
	var took []time.Duration
	if found := c.recordedFindings("healthy"); len(found) > 0 {
		t.Errorf("the healthy cluster has findings: %+v", found)
	}
	c.part("healthy", func(t *testing.T) {
		for range 5 {
			r := c.run("doctor")
			took = append(took, r.took.Round(100*time.Millisecond))
			c.says(r, 0, "0 findings")
		}
		t.Log(took)
	})
	var rows []string
	right := 0
	for _, file := range []string{"known", "blind-again", "blind", "blind-third", "blind-fourth", "blind-fifth"} {
		for _, f := range readFaults(t, file) {
			c.part(f.Name, func(t *testing.T) {
				defer c.doctorFindsNothing()
				defer c.exec(f.Machine, "sh", "-ec", tools+f.Undo)
				c.exec(f.Machine, "sh", "-ec", tools+f.Do)
				first, after, hit := c.firstFinding(f)
				var byStatus, byDoctor struct {
					Health   status.Health
					Problems []struct{ What string }
				}
				c.run("status", "-o", "json").decode(t, &byStatus)
				c.run("doctor", "-o", "json").decode(t, &byDoctor)
				t.Logf("status: %+v", byStatus)
				if byStatus.Health == status.Healthy && len(byStatus.Problems) > 0 {
					byStatus.Health += ", with a warning"
				}
				if hit {
					right++
				}
				if hit && f.Remedies > 0 {
					for range f.Remedies {
						c.runRemedy(f.Machine)
					}
					c.doctorFindsNothing()
					after += ", and its remedy repaired it"
				}
				rows = append(rows, fmt.Sprintf("| %s | %s | %s | %s | %s | %s |", f.Name, file, first, after, byDoctor.Health, byStatus.Health))
				t.Log(rows[len(rows)-1])
			})
		}
	}
	writeResult(t, "doctor-campaign", fmt.Sprintf("# Doctor: the campaign\n\nWritten by `make torture RUN=TestDoctor`, commit %s, %s.\n\n"+
		"The test injects [faults](../../test/faults) into a cluster of five machines, one at a time. A fault counts as found if the first finding\n"+
		"names its root cause twice in a row, beginning within a minute. The checks have learnt from these faults:\n"+
		"[the first attempts](by-hand.md#doctor-and-faults-that-it-had-never-seen) found fewer.\n\n"+
		"The root cause came first for %d of %d faults (goal: 90 %%). Five healthy nodes took %s to %s (goal: 5s).\n\n| fault | chosen | first finding | after | doctor says | status says |\n|---|---|---|---|---|---|\n%s\n",
		measuredCommit(t), time.Now().Format(time.DateOnly), right, len(rows), slices.Min(took), slices.Max(took), strings.Join(rows, "\n")), "DOCTOR_FAULTS")
	if right*10 < len(rows)*9 {
		t.Errorf("the root cause came first for only %d of %d faults", right, len(rows))
	}
	c.step("without quorum", func(t *testing.T) {
		c.lab("kill", "cp-1")
		c.lab("kill", "cp-2")
		r := c.run("doctor")
		t.Log(r.took, r.stdout)
		c.says(r, 5, "✗ cp-1, cp-2: the machine does not answer", "effects cp-3: etcd has no leader")
		c.recordedFindings("two of three control planes are off")
	})
}

// runRemedy runs the command at the end of the first finding's remedy: slipway here, and any other on the machine.
func (c *cluster) runRemedy(machine string) {
	found := c.findings()
	if len(found) == 0 {
		c.t.Fatal("the fault has ended by itself")
	}
	parts := strings.Split(found[0].Remedy, ": ")
	command := parts[len(parts)-1]
	if args, isOwn := strings.CutPrefix(command, "slipway "); isOwn {
		c.must(strings.Fields(args)...)
	} else {
		c.exec(machine, "sh", "-ec", faultTools+command)
	}
}

func readFaults(t *testing.T, name string) (faults []injected) {
	text, err := os.ReadFile("faults/" + name + ".yaml")
	if err = errors.Join(err, yaml.UnmarshalStrict(text, &faults)); err != nil {
		t.Fatal(err)
	}
	chosen := regexp.MustCompile(os.Getenv("DOCTOR_FAULTS"))
	return slices.DeleteFunc(faults, func(f injected) bool { return !chosen.MatchString(name + " " + f.Name) })
}

// firstFinding asks for a minute, until the root cause comes first twice in a row: it must stay there when its effects appear.
func (c *cluster) firstFinding(f injected) (first, after string, hit bool) {
	var found []status.Finding
	defer func() { c.t.Logf("%s: %+v", f.Name, found) }()
	for began := time.Now(); hit || time.Since(began) < time.Minute; {
		text := ""
		if first, found = "nothing", c.recordedFindings(f.Name); len(found) > 0 {
			first = strings.TrimPrefix(strings.Join(found[0].Nodes, ", ")+": "+found[0].What, ": ")
			text = first + " " + strings.Join(found[0].Evidence, " ")
		}
		now := !slices.ContainsFunc(f.First, func(want string) bool { return !regexp.MustCompile("(?i)" + want).MatchString(text) })
		if hit && now {
			return first, after, true
		}
		hit, after = now, fmt.Sprintf("%.0f s", time.Since(began).Seconds())
	}
	return first, "**missed**", false
}
