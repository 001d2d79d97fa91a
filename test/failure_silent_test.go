//go:build torture

package test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestSilentMachines makes a cluster while one worker is off, one dies half way, and one has a firewall against the others.
func TestSilentMachines(t *testing.T) {
	c := newCluster(t, "silent", "10.74.0", "cp-1=11", "w-1=21", "w-2=22", "w-3=23")
	nodes := nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21") + nodeBlock("w-2", "worker", "22") + nodeBlock("w-3", "worker", "23")
	c.writeSingle(nodes)
	c.lab("kill", "w-1")
	c.firewall("w-3", "output", "tcp dport 10270 drop")
	// Its cable takes the program and a part of the payload, and then nothing more.
	c.firewall("w-2", "input", "quota over 120 mbytes drop")
	r := c.run("apply")
	c.says(r, 8, "skipped: w-1 and w-2", "w-1 (10.74.0.21:22): TCP connect", "w-2 (10.74.0.22:22): SSH connection lost", "gets its files from this computer")
	c.becomesReady("cp-1", "w-3")

	c.lab("kill", "w-2")
	c.lab("start", "w-1", "w-2")
	before := c.uploaded()
	c.must("apply")
	c.becomesReady("cp-1", "w-1", "w-2", "w-3")
	if sent := c.uploaded() - before; sent > 180e6 {
		t.Errorf("%d MB were uploaded: more than once", sent/1e6)
	}
	c.must("apply", "--log", "second.log")
	if log, err := os.ReadFile(filepath.Join(c.dir, "second.log")); err != nil || bytes.Contains(log, []byte("node diff")) || !bytes.Contains(log, []byte("node observe")) {
		t.Errorf("machines that are as they should be are compared again: %v\n%s", err, log)
	}

	// A worker of the running cluster is off, and on another every command hangs, as with a dead disk.
	c.lab("kill", "w-1")
	c.exec("w-2", "sh", "-c", "cd /var/lib/slipway; mv inventory.json /opt; mkfifo inventory.json")
	c.writeSingle(strings.ReplaceAll(nodes, `"worker"`, "\"worker\"\nlabels = { new = \"yes\" }"))
	c.says(c.run("apply", "--timeout", "1m"), 8, "skipped: w-1 and w-2", "a command hangs")
	if labelled := c.kubectl("get", "nodes", "-l", "new", "-o", "name"); strings.TrimSpace(labelled) != "node/w-3" {
		t.Error("labelled:", labelled)
	}
	c.exec("w-2", "mv", "/opt/inventory.json", "/var/lib/slipway/")
	c.lab("start", "w-1")
	c.must("apply")
	c.want(0, "plan")
}

// firewall gives a machine one rule, until it starts again.
func (c *cluster) firewall(machine, hook, rule string) {
	c.onHost("nsenter", "--net="+filepath.Join(c.labDir(), "machines", machine, "netns"), "nft", "table inet test { chain c { type filter hook "+hook+" priority 0; "+rule+"; }; }")
}
