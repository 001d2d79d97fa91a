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

// TestOutageAndRemoval applies a file to a cluster that is down, and then removes a worker that does not answer.
// Nothing is deleted that no plan has shown, and no protection is skipped.
func TestOutageAndRemoval(t *testing.T) {
	c := newCluster(t, "outage", "10.41.0", "cp-1=11", "w-1=21")
	const pool = "address_pool \"public\" {\n addresses = [\"NET.200-NET.201\"]\n}\n"
	plane := "load_balancer \"node_local\" {}\n" + nodeBlock("cp-1", "control-plane", "11") // its image has a shell
	worker := nodeBlock("w-1", "worker", "21")
	c.must("apply", "-f", c.writeSingle(pool+plane+worker))
	c.takeNotes()
	c.kubectl("run", "bare", "--image", "slipway.local/pause:"+c.imageTag("pause"))

	c.part("a cluster that is down", func(*testing.T) {
		c.exec("w-1", "sh", "-c", "echo 'registryBurst: 11' >>/var/lib/kubelet/config.yaml")
		c.stopControlPlane("cp-1")
		c.writeSingle(plane + worker)
		c.says(c.run("plan"), 2, "started at once, since they do not serve", "no API server answers", "changed, Ready again")
		c.says(c.run("apply"), 1, "the control planes run again", "IPAddressPool slipway-addresses/public")
		c.kubectl("get", "ipaddresspool", "-n", "slipway-addresses", "public")
		c.says(c.run("apply", "--yes=false"), 3, "nothing was changed", "IPAddressPool slipway-addresses/public")

		c.stopControlPlane("cp-1")
		c.writeSingle(pool + plane + worker)
		c.says(c.run("apply", "-o", "json"), 0, "could not be compared", "its kubelet is at work")
		c.want(0, "plan")
	})
	c.part("undelete --overwrite", func(t *testing.T) {
		key, err := os.ReadFile(filepath.Join(c.labDir(), "id_ed25519.pub"))
		if err != nil {
			t.Fatal(err)
		}
		change := func(value string) {
			c.kubectl("label", "--overwrite", "-n", "kube-system", "cm/mine", "cm/slipway-test", "cm/coredns", "v="+value)
		}
		c.kubectl("create", "configmap", "-n", "kube-system", "mine")
		c.kubectl("create", "configmap", "-n", "kube-system", "slipway-test") // Slipway reserves such names
		change("old")
		c.must("backup", "create", "--recipients", strings.TrimSpace(string(key)), "old.slipway")
		change("new")
		r := c.run("backup", "undelete", "-n", "kube-system", "--overwrite", "--yes", "--from", "old.slipway")
		t.Log(r.stdout, r.stderr)
		c.says(r, 0, "-before-undelete.slipway", " 1 object brought back")
		if old := c.kubectl("get", "cm", "-n", "kube-system", "-l", "v=old", "-o", "name"); strings.TrimSpace(old) != "configmap/mine" {
			t.Errorf("overwritten: %s", old)
		}
	})
	c.step("a worker that does not answer", func(*testing.T) {
		c.writeSingle(pool + plane)
		c.firewall("w-1", "input", "tcp dport 22 reject")
		c.says(c.run("plan"), 2, "claim default/data-notes-0 is stranded", "pod default/bare is deleted")
		c.says(c.run("apply", "--yes=false"), 3, "Make sure that they are off", "stay on w-1: default/data-notes-0")
		c.says(c.run("apply", "--timeout", "30s"), 4, "has sent a heartbeat", "switch the machine off")
		c.kubectl("get", "pod", "notes-0", "bare")
		c.lab("kill", "w-1")
		c.says(c.run("apply"), 0, "it is out of the cluster")
		c.becomesReady("cp-1")
	})
}

// TestOutageDuringUpgrade kills an upgrade, and takes the API away. The next apply still drains the worker.
func TestOutageDuringUpgrade(t *testing.T) {
	c := newCluster(t, "halfway", "10.42.0", "cp-1=11", "w-1=21")
	nodes := nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21")
	t.Setenv("KUBERNETES", previousVersion)
	c.must("apply", "-f", c.writeSingle(nodes))
	c.kubectl("create", "deployment", "web", "--image", "slipway.local/pause:"+c.imageTag("pause"))
	c.kubectl("rollout", "status", "deployment/web", "--timeout=3m")
	before := c.kubectl("get", "pods", "-o", "name")

	t.Setenv("KUBERNETES", defaultVersion)
	c.killedAt(`kube-apiserver\.yaml`, "apply", "-f", c.writeSingle(nodes), "--yes")
	c.stopControlPlane("cp-1")
	c.says(c.run("plan"), 2, "no API server answers", "drained, changed, Ready again")
	c.says(c.run("apply", "-o", "json"), 0, "the node is Ready at its version")
	if after := c.kubectl("get", "pods", "-o", "name"); after == before {
		t.Errorf("w-1 was not drained: it still has %s", after)
	}
	c.want(0, "plan")
}

// stopControlPlane deletes the manifests of etcd and the API server, and waits until both have ended.
func (c *cluster) stopControlPlane(machine string) {
	c.t.Helper()
	const stop = "rm -f /etc/kubernetes/manifests/etcd.yaml /etc/kubernetes/manifests/kube-apiserver.yaml; sleep 3; " +
		"pkill -KILL -f '^[^ ]*(etcd|kube-apiserver) ' && echo running; true"
	eventually(c.t, 2*time.Minute, "etcd and the API server to end", func() error {
		if c.exec(machine, "sh", "-c", stop) != "" {
			return errors.New("they were still running")
		}
		return nil
	})
}
