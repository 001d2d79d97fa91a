//go:build torture

package test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// unplug swaps the disk of a machine that is off, on which etcd's data lies, for an empty folder: the mount point without its disk. plug
// puts it back.
func (c *cluster) unplug(machine string) {
	c.t.Helper()
	disk := c.etcdDisk(machine)
	if err := errors.Join(os.Rename(disk, disk+".away"), os.Mkdir(disk, 0o700)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) plug(machine string) {
	c.t.Helper()
	disk := c.etcdDisk(machine)
	if err := errors.Join(os.RemoveAll(disk), os.Rename(disk+".away", disk)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *cluster) etcdDisk(machine string) string {
	return filepath.Join(c.labDir(), "machines", machine, "disks", "etcd")
}

// keeps writes n ConfigMaps more, and returns how many were acknowledged in all.
func (c *cluster) keeps(machine string, from, n int) int {
	c.t.Helper()
	for i := from; i < from+n; i++ {
		c.asAdmin(machine, "create", "configmap", fmt.Sprint("kept-", i), "--from-literal=i="+fmt.Sprint(i))
	}
	return from + n
}

// has wants every acknowledged write to be there.
func (c *cluster) has(machine string, n int) {
	c.t.Helper()
	eventually(c.t, 3*time.Minute, "the cluster with all that was written", func() error {
		r := c.run("lab", "exec", "--name", c.name, "--dir", c.labDir(), machine, "--", "sh", "-c",
			"KUBECONFIG=/etc/kubernetes/admin.conf kubectl --request-timeout=5s get configmap -o name | grep -c kept-")
		if strings.TrimSpace(r.stdout) != fmt.Sprint(n) {
			return fmt.Errorf("%s of %d: %s", strings.TrimSpace(r.stdout), n, r.stderr)
		}
		return nil
	})
}

// silent wants that no etcd runs on the machine, and that nothing answers as the cluster's API, for a while after its kubelet has started.
func (c *cluster) silent(machine string) {
	c.t.Helper()
	eventually(c.t, 2*time.Minute, "its kubelet", func() error {
		if out := c.exec(machine, "sh", "-c", "systemctl is-active kubelet || true"); strings.TrimSpace(out) != "active" {
			return errors.New(out)
		}
		return nil
	})
	for range 15 {
		if out := c.exec(machine, "sh", "-c", "pgrep -x etcd; ls /var/lib/etcd; curl -sk --max-time 1 https://"+c.net+".100:6443/readyz || true"); strings.TrimSpace(out) != "" {
			c.t.Fatalf("%s has started without its data:\n%s", machine, out)
		}
		time.Sleep(time.Second)
	}
}

// TestMissingDataDisk takes power and data disks away from control planes. An empty cluster never serves, and nothing acknowledged is lost.
func TestMissingDataDisk(t *testing.T) {
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c := newCluster(t, "disk", "10.61.0", "cp-1=11", "cp-2=12", "cp-3=13")
	file := c.write("load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13"))
	c.must("apply", "-f", file)
	written := c.keeps("cp-1", 0, 5)

	// The first to start lacks its disk.
	c.lab("kill", planes...)
	c.unplug("cp-1")
	c.lab("start", "cp-1")
	c.silent("cp-1")
	c.lab("start", "cp-2", "cp-3")
	c.has("cp-2", written)
	c.says(c.run("plan", "-f", file), 4, "cp-1: its etcd data is missing: is the disk mounted?", "--data-lost cp-1")
	if out := c.run("status", "-f", file); !strings.Contains(out.stdout+out.stderr, "etcd data is missing") {
		t.Errorf("status does not tell:\n%s%s", out.stdout, out.stderr)
	}
	c.lab("kill", "cp-1")
	c.plug("cp-1")

	// One with old data and one without any start before the one that has everything.
	written = c.keeps("cp-2", written, 5)
	c.lab("kill", "cp-2", "cp-3")
	c.unplug("cp-3")
	c.lab("start", "cp-1", "cp-3")
	c.silent("cp-3")
	c.lab("start", "cp-2")
	c.has("cp-1", written)

	// The disk is lost: the member is replaced when the operator says so.
	c.must("apply", "-f", file, "--data-lost", "cp-3")
	if n := c.voters("cp-3"); n != 3 {
		t.Errorf("there are %d voters, want 3", n)
	}
	c.has("cp-3", written)
	c.want(0, "plan", "-f", file)
}
