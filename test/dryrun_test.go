//go:build torture

package test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// TestDryRuns previews the commands that change a cluster, and wants the cluster and its machines unchanged. The cluster
// has two files, and the password of a BMC comes from the environment.
func TestDryRuns(t *testing.T) {
	c := newCluster(t, "dryrun", "10.59.10", "cp-1=11", "w-1=21", "w-2=22")
	bmc := strings.Replace(c.bmcBlock("w-1"), "lab/bmc-password", "env:BMC_PASSWORD", 1)
	file := c.writeSingle(nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21", `labels = { rack = "a" }`, bmc))
	const scheduler = `variable "verbosity" {}
component "kube-scheduler" { flags = { v = var.verbosity } }`
	more := filepath.Join(c.dir, "more.hcl")
	if err := os.WriteFile(more, []byte(scheduler), 0o600); err != nil {
		t.Fatal(err)
	}
	password, err := os.ReadFile(filepath.Join(c.labDir(), "bmc-password"))
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("BMC_PASSWORD", string(password))
	t.Setenv("SLIPWAY_FILE", file+":"+more)
	t.Setenv("SLIPWAY_VAR_verbosity", "1")
	c.must("apply")
	identity, recipient := c.key("identity")
	c.kubectl("create", "configmap", "lost")
	c.must("backup", "create", "--recipients", recipient, "a.slipway")
	c.kubectl("delete", "configmap", "lost")
	printed := c.parseJoin(c.must("token", "create", "--print-join-command"))
	c.bring("w-1", "w-2")
	c.putFile("w-2", "token", printed.token)

	state := func() []string {
		const machine = "find /etc/kubernetes /var/lib/slipway/cluster /var/lib/slipway/*.json -type f -exec sha256sum {} + 2>/dev/null | sort; " +
			"pgrep -x 'kubelet|kube-apiserver|etcd'; true"
		saved, err := filepath.Glob(filepath.Join(c.dir, ".slipway/*/*/*"))
		if err != nil {
			t.Fatal(err)
		}
		return append(saved, c.exec("cp-1", "sh", "-c", machine), c.exec("w-1", "sh", "-c", machine), c.exec("w-2", "sh", "-c", machine),
			c.kubectl("get", "namespaces,secrets,configmaps,pods,csr", "-A", "-o", "name"), c.kubectl("get", "nodes", "-o", "jsonpath={.items[*].spec}"))
	}
	before := state()
	id, _, _ := strings.Cut(printed.token, ".")
	for line := range strings.Lines(`apply --var verbosity=2
		destroy --purge
		maintain -l rack=a --reboot always
		stop
		start
		node out -l rack=a
		node power cycle w-1
		backup create --recipients ` + recipient + ` --keep 1
		backup restore a.slipway --identity ` + identity + `
		backup undelete --from a.slipway -n default
		etcd defrag --all
		etcd defrag --compact
		certs renew
		certs revoke admin
		certs rotate
		kubeconfig --user ann
		token create --control-plane
		token delete ` + id + `
		drill watch
		drill power-loss`) {
		c.part(strings.TrimSpace(line), func(*testing.T) { c.want(2, append(strings.Fields(line), "--dry-run", "--yes")...) })
	}
	c.says(c.run("certs", "extend", "--dry-run"), 0, "Nothing to do") // the CAs are new
	c.part("by hand", func(*testing.T) {
		c.by("w-2", 2, "", "init --single --bundle slipway.bundle --dry-run")
		c.by("w-2", 2, "nothing was changed", printed.withoutHash()+printed.hash+" --dry-run")
		c.by("w-1", 2, "nothing was changed", "reset --yes --dry-run")
	})
	if d := cmp.Diff(before, state()); d != "" {
		t.Errorf("a dry run has changed something:\n%s", d)
	}
	c.want(0, "plan")

	t.Setenv("BMC_PASSWORD", "")
	c.says(c.run("plan"), 3, "env:BMC_PASSWORD")
	c.want(0, "status")
	c.want(0, "doctor")
	c.want(2, "stop", "--dry-run")
}
