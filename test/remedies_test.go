//go:build torture

package test

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/check/status"
)

// TestNothingHitsTheWrongThing follows remedies, writes outputs twice, and reads the thresholds of a running kubelet.
func TestNothingHitsTheWrongThing(t *testing.T) {
	c := newCluster(t, "remedies", "10.71.8", "cp-1=11")
	file := c.writeSingle(nodeBlock("cp-1", "control-plane", "11"))
	c.must("apply", "-f", file)

	settings := c.kubectl("get", "--raw", "/api/v1/nodes/cp-1/proxy/configz")
	for _, want := range []string{`"nodefs.available":"2%"`, `"nodefs.inodesFree":"5%"`, `"imagefs.inodesFree":"5%"`} {
		if !strings.Contains(settings, want) {
			t.Errorf("the kubelet runs with %s, want %s in it", settings, want)
		}
	}

	for range 2 {
		c.must("plan", "-f", file, "--out", "friday.plan", "--log", "run.log")
		c.must("kubeconfig", "-f", file, "--out", "own.conf")
		c.must("etcd", "snapshot", "-f", file, "etcd.db", "--accept", "replace-file")
	}
	c.want(3, "plan", "-f", file, "--out", file)
	c.want(3, "etcd", "snapshot", "-f", file, "friday.plan", "--accept", "replace-file")

	// The colleague has the cluster file, and no state directory.
	const colleague = "colleague.hcl"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text = []byte(strings.Replace(string(text), "kubernetes ", "state = \"no-state\"\n  kubernetes ", 1))
	if err := os.WriteFile(filepath.Join(c.dir, colleague), text, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, way := range [][]string{{"-f", file}, {"-f", colleague}, {"--kubeconfig", "own.conf"}} {
		c.kubectl("cordon", "cp-1")
		c.paste(c.doctorCommand("uncordon", way...))
		if got := c.kubectl("get", "node", "cp-1", "-o", "jsonpath={.spec.unschedulable}"); strings.Contains(got, "true") {
			t.Errorf("after the remedy of doctor %s, cp-1 is still cordoned", way)
		}
	}
	c.paste("slipway kubectl -f " + colleague + " get cm kube-root-ca.crt -o json | slipway kubectl -f " + colleague + " replace -f -")
	if _, err := os.Stat(filepath.Join(c.dir, "no-state")); err == nil {
		t.Error("slipway kubectl has made a state directory, want the keys in memory")
	}
}

// doctorCommand returns the first command in doctor's remedies that has word in it.
func (c *cluster) doctorCommand(word string, flags ...string) string {
	c.t.Helper()
	r := c.run(slices.Concat([]string{"doctor", "-o", "json"}, flags)...)
	var d status.Diagnosis
	if err := json.Unmarshal([]byte(r.stdout), &d); err != nil {
		c.t.Fatalf("doctor: %v\n%s", err, r.stderr)
	}
	for _, f := range d.Findings {
		if i := slices.IndexFunc(f.Commands, func(command string) bool { return strings.Contains(command, word) }); i >= 0 {
			return f.Commands[i]
		}
	}
	c.t.Fatalf("doctor found %s, want a remedy with %s", r.stdout, word)
	return ""
}

// paste runs a line in the shell of an operator whose own kubectl has no cluster.
func (c *cluster) paste(line string) {
	c.t.Helper()
	c.t.Log(line)
	const programs = `slipway() { "$0" "$@"; }; kubectl() { "$OWN" "$@"; }; `
	own, err := openBench(c.t, kubernetesVersion()).bundle.Unpack("kube", "kubectl")
	if err != nil {
		c.t.Fatal(err)
	}
	cmd := exec.CommandContext(c.t.Context(), "bash", "-o", "pipefail", "-c", programs+line, c.binary)
	cmd.Dir, cmd.Env = c.dir, append(os.Environ(), "KUBECONFIG="+os.DevNull, "OWN="+own)
	if out, err := cmd.CombinedOutput(); err != nil {
		c.t.Fatalf("%s: %v\n%s", line, err, out)
	}
}
