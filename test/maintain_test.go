//go:build torture

package test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestMaintain patches and reboots three control planes and three workers. No step needs another, so each can run
// alone: RUN=TestMaintain/under_load.
func TestMaintain(t *testing.T) {
	c := newCluster(t, "maintain", "10.186.0", append(highlyAvailableMachines(), "w-3=23")...)
	file := c.write(highlyAvailable() + nodeBlock("w-3", "worker", "23"))
	c.must("apply", "-f", file)
	read := func(machine, path string) string {
		text, _ := os.ReadFile(c.inside(machine, path)) // the caller compares the text
		return string(text)
	}
	boot := func(machine string) string { return c.exec(machine, "cat", "/proc/sys/kernel/random/boot_id") }
	atRest := func() {
		c.t.Helper()
		if nodes := c.kubectl("get", "nodes"); strings.Contains(nodes, "SchedulingDisabled") {
			c.t.Errorf("a node is cordoned:\n%s", nodes)
		}
		eventually(c.t, time.Minute, "a healthy status", func() error { return c.succeeds("status", "-f", file) })
		c.want(0, "plan", "-f", file)
	}

	c.step("killed at five moments", func(t *testing.T) {
		// The command notes each boot in which it runs, and cuts the operator's connections.
		const command = "cat /proc/sys/kernel/random/boot_id >>/root/patched; pkill -f '^sshd: root'; sleep 3; " +
			"touch /run/reboot-required; echo patched $(hostname)"
		machines := []string{"cp-2", "w-1"}
		args := append([]string{"maintain", "--run", command}, machines...)
		c.says(c.run(append(args, "-f", file)...), 3, "rebooted if required", "needs --yes")
		args = append(args, "--yes")
		for _, moment := range []string{
			`cp-2 +command +started`, `cp-2 +reboot +waiting`, `cp-2 +return +started`,
			`w-1 +drain +started`, `w-1 +command +waiting`,
		} {
			c.killedAt(moment, append(args, "-f", file)...)
		}
		c.says(c.run(append(args, "-f", file)...), 0, "has done cp-2", "/run/reboot-required exists")
		for _, m := range machines {
			if boots := strings.Fields(read(m, "/root/patched")); len(boots) != 1 ||
				strings.Contains(boot(m), boots[0]) {
				t.Errorf("%s has run the command in the boots %q, and is in %s", m, boots, boot(m))
			}
		}
		logs, err := filepath.Glob(c.dir + "/.slipway/maintain/maintenance/w-1/*.log")
		if err != nil || len(logs) != 1 {
			t.Fatalf("the logs of w-1 are %q: %v", logs, err)
		}
		if text, err := os.ReadFile(logs[0]); err != nil || string(text) != "patched w-1\n" {
			t.Errorf("the log of w-1 has %q: %v", text, err)
		}
		atRest()
	})

	c.step("failures", func(t *testing.T) {
		maintain := func(command string, more ...string) result {
			return c.run(append([]string{"maintain", "w-2", "w-3", "-f", file, "--yes", "--run", command}, more...)...)
		}
		c.says(maintain("echo no such package; exit 100"), 1, "w-2", "exit code 100: no such package", "node in w-2")
		c.says(c.run("status", "-f", file), 1, "maintain has failed there")
		const dies = `echo run >>/root/runs; [ $(hostname) = w-3 ] || kill -9 $PPID`
		for range 2 {
			c.says(maintain(dies), 3, "not known how the command has ended", "--accept repeat=w-2")
		}
		before := boot("w-3")
		c.says(maintain(dies, "--accept", "assume-done=w-2"), 0)
		if runs := read("w-2", "/root/runs") + read("w-3", "/root/runs"); runs != "run\nrun\n" ||
			boot("w-3") != before {
			t.Errorf("the two machines have noted %q; w-3 was in the boot %s, and is in %s", runs, before, boot("w-3"))
		}
		c.must("maintain", "w-3", "-f", file, "--yes", "--run", "systemctl reboot", "--reboot", "never")
		if !strings.Contains(boot("w-3"), c.kubectl("get", "node", "w-3", "-o",
			"jsonpath={.status.nodeInfo.bootID}")) ||
			boot("w-3") == before {
			t.Error("maintain has not waited for the reboot that the command began")
		}
		atRest()
	})

	c.step("out and in", func(t *testing.T) {
		c.must("node", "out", "cp-1", "-f", file, "--yes")
		c.says(c.run("node", "out", "cp-2", "-f", file, "--yes"), 4, "only one control plane", "node in cp-1")
		c.says(c.run("drill", "leader-loss", "-f", file, "--accept", "drill=maintain"), 4, "node in cp-1")
		c.lab("kill", "cp-1")
		eventually(t, 2*time.Minute, "a healthy status", func() error { return c.succeeds("status", "-f", file) })
		c.says(c.run("status", "-f", file), 0, "out for maintenance", "node in cp-1")
		c.says(c.run("doctor", "-f", file), 0, "out for maintenance")
		c.says(c.run("apply", "-f", file), 0, "out for maintenance")
		c.lab("start", "cp-1")
		c.must("node", "in", "cp-1", "-f", file)
		atRest()
	})

	c.step("under load", func(*testing.T) {
		c.rebootUnderLoad(file)
		atRest()
	})
}

// succeeds runs the program, and returns its output as an error unless the exit code is 0.
func (c *cluster) succeeds(args ...string) error {
	if r := c.run(args...); r.code != 0 {
		return errors.New(r.stdout + r.stderr)
	}
	return nil
}

// TestApplyWhileOnlyWorkerIsOut changes CoreDNS in a cluster of two nodes: while the worker is out, and then while it is
// also off. apply must replace the replica on the control plane, and must not wait for the other one.
func TestApplyWhileOnlyWorkerIsOut(t *testing.T) {
	c := newCluster(t, "alone", "10.193.0", "cp-1=11", "w-1=21")
	file := c.writePair()
	c.must("apply")
	changeDNS := func(domain string) {
		t.Helper()
		before := strings.Fields(c.kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app=kube-dns", "-o", "name"))
		c.replaceIn(c.writePair(), "ssh {", "dns {\n forward \""+domain+"\" { servers = [\"192.0.2.53\"] }\n}\nssh {")
		c.must("apply", "--timeout", "90s")
		c.kubectl(append([]string{"-n", "kube-system", "wait", "--for=delete", "--timeout=1m"}, before...)...)
		c.says(result{stdout: c.kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app=kube-dns")}, 0, "1/1 Running", "0/1 Pending")
	}
	c.must("node", "out", "w-1", "--yes")
	changeDNS("first.example")
	c.lab("kill", "w-1")
	changeDNS("second.example")
	c.lab("start", "w-1")
	c.must("node", "in", "w-1")
	c.becomesHealthy(file)
	c.want(0, "plan")
}
