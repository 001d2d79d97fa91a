//go:build torture

package test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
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
		r := c.runOn(machine, "sh", "-c",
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

// neverForgets asks the API servers on the machines for a while. Those that answer must know all that was written.
func (c *cluster) neverForgets(machines []string, written int, long time.Duration) {
	c.t.Helper()
	const script = `list=$(KUBECONFIG=/etc/kubernetes/admin.conf KUBECACHEDIR=/tmp/kube kubectl --request-timeout=3s get configmap -o name) && echo "$list" | grep -c kept-`
	for end := time.Now().Add(long); time.Now().Before(end); time.Sleep(time.Second) {
		for _, m := range machines {
			r := c.runOn(m, "sh", "-c", script)
			if got := strings.TrimSpace(r.stdout); got != "" && got != fmt.Sprint(written) {
				c.t.Fatalf("%s, with %q on, answers with %s of %d writes", m, slices.Sorted(slices.Values(machines)), got, written)
			}
		}
	}
}

// mountVolumes gives a machine a disk for its volumes, until its next boot.
const mountVolumes = "mkdir -p /disk /var/lib/volumes && mount --bind /disk /var/lib/volumes"

// TestMissingDataDisk takes data away from three control planes: while they run, and while they are off.
func TestMissingDataDisk(t *testing.T) {
	c := newCluster(t, "disk", "10.61.1", "cp-1=11", "cp-2=12", "cp-3=13")
	file := c.write("load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13"))
	c.exec("cp-1", "sh", "-c", mountVolumes)
	c.must("apply", "-f", file)
	written := c.losesDataWhileRunning(file, c.keeps("cp-1", 0, 5))
	c.step("a disk is missing at the start", func(*testing.T) { c.startsWithoutDisk(file, written) })
}

// startsWithoutDisk takes power from three control planes, and the data disk from one, and starts them in each of the six orders.
// Another was away during the last writes, so only the third has them all. An empty cluster never serves, and nothing acknowledged is
// lost. Each machine lacks its disk twice. The last disk stays lost.
func (c *cluster) startsWithoutDisk(file string, written int) {
	t, planes := c.t, []string{"cp-1", "cp-2", "cp-3"}
	var missing string
	for i, order := range [][]int{{0, 1, 2}, {0, 2, 1}, {1, 0, 2}, {1, 2, 0}, {2, 0, 1}, {2, 1, 0}} {
		if i > 0 {
			c.lab("kill", missing)
			c.plug(missing)
			c.lab("start", missing)
			c.has(missing, written)
		}
		missing = planes[i%3]
		old, fresh := planes[(i+1+i%2)%3], planes[(i+2-i%2)%3]
		c.lab("kill", old)
		c.has(fresh, written)
		written = c.keeps(fresh, written, 3)
		c.lab("kill", missing, fresh)
		c.unplug(missing)
		var up []string
		for _, k := range order {
			next := []string{missing, old, fresh}[k]
			up = append(up, next)
			c.lab("start", next)
			if alone := len(up) == 1; alone && next == missing {
				c.silent(missing)
			} else {
				c.neverForgets(up, written, 15*time.Second)
			}
		}
		c.has(fresh, written)
		t.Logf("without %s's disk, %s old, started in the order %v", missing, old, up)
	}

	c.exec("cp-1", "sh", "-c", mountVolumes)
	c.says(c.run("plan", "-f", file), 4, missing+": its etcd data is missing: is the disk mounted?", "--accept data-loss="+missing)
	if out := c.run("status", "-f", file); !strings.Contains(out.stdout+out.stderr, "etcd data is missing") {
		t.Errorf("status does not tell:\n%s%s", out.stdout, out.stderr)
	}
	c.must("apply", "-f", file, "--accept", "data-loss="+missing)
	if n := c.voters(missing); n != 3 {
		t.Errorf("there are %d voters, want 3", n)
	}
	c.has(missing, written)
	c.becomesReady(planes...)
	c.want(0, "plan", "-f", file)
}

// losesDataWhileRunning takes data away from machines that keep running: the volumes' disk, etcd's data, and its log alone.
// It takes and returns the number of acknowledged writes.
func (c *cluster) losesDataWhileRunning(file string, written int) int {
	c.part("no volume is made without its disk", func(t *testing.T) {
		c.startClaim("old", "cp-1")
		c.awaitClaim("old", "cp-1")
		c.kubectl("delete", "pod", "old")
		c.exec("cp-1", "umount", "/var/lib/volumes")
		const missing = "the disk with its volumes is not mounted at /var/lib/volumes"
		c.says(c.run("status", "-f", file), 1, missing)
		c.says(c.run("apply", "-f", file), 0, missing)
		c.startClaim("old", "cp-1")
		c.startClaim("new", "cp-1")
		helper := []string{"-n", "slipway-volumes", "pods", "--field-selector=status.phase=Failed"}
		c.awaitOutput("cp-1", "the disk of /var/lib/volumes is not mounted", `export KUBECONFIG=/etc/kubernetes/admin.conf
			kubectl get -o name `+strings.Join(helper, " ")+` | xargs -r kubectl logs -n slipway-volumes`)
		if made := c.exec("cp-1", "ls", "-A", "/var/lib/volumes"); made != "" {
			t.Errorf("on the system disk: %s", made)
		}
		if phase := c.kubectl("get", "pod", "old", "-o", "jsonpath={.status.phase}"); phase != "Pending" {
			t.Errorf("the pod with a volume on the missing disk is %s", phase)
		}
		c.exec("cp-1", "sh", "-c", mountVolumes)
		c.kubectl(append([]string{"delete"}, helper...)...) // the provisioner would wait two minutes for it
		c.awaitClaim("new", "cp-1")
	})

	c.step("a container of etcd does not restart without its data", func(t *testing.T) {
		c.exec("cp-3", "sh", "-c", "pkill -STOP -x etcd && mv /var/lib/etcd/member /var/lib/etcd/away && pkill -KILL -x etcd")
		c.awaitOutput("cp-3", "CreateContainerError", "journalctl -u kubelet | grep etcd-mark")
		if found := c.exec("cp-3", "sh", "-c", "pgrep -x etcd; ls /var/lib/etcd"); found != "away\n" {
			t.Fatalf("etcd runs, or something was made in place of its data:\n%s", found)
		}
		c.exec("cp-3", "mv", "-T", "/var/lib/etcd/away", "/var/lib/etcd/member")
		c.has("cp-3", written)
	})

	c.step("nor without its log", func(t *testing.T) {
		c.exec("cp-2", "sh", "-c", "pkill -STOP -x etcd && rm /var/lib/etcd/member/wal/*.wal && pkill -KILL -x etcd")
		c.awaitOutput("cp-2", "this member has run before", "cat /var/log/pods/kube-system_etcd-*/etcd/*")
		written = c.keeps("cp-1", written, 5)
		c.says(c.run("plan", "-f", file), 4, "cp-2: its etcd data is missing", "--accept data-loss=cp-2")
		c.says(c.run("apply", "-f", file, "--accept", "data-loss=cp-2"), 0, "was moved to /var/lib/etcd/removed-")
		if n := c.voters("cp-2"); n != 3 {
			t.Errorf("there are %d voters, want 3", n)
		}
		c.has("cp-2", written)
		c.want(0, "plan", "-f", file)
	})
	return written
}

// awaitOutput waits until script prints want on machine.
func (c *cluster) awaitOutput(machine, want, script string) {
	c.t.Helper()
	eventually(c.t, 3*time.Minute, want, func() error {
		if out := c.exec(machine, "sh", "-c", script+" || true"); !strings.Contains(out, want) {
			return fmt.Errorf("%s printed: %s", machine, out[max(0, len(out)-2000):])
		}
		return nil
	})
}
