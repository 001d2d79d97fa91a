//go:build torture

package test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestDataLostWhileRunning takes data away from machines that keep running: etcd's, its log alone, and the volumes' disk.
func TestDataLostWhileRunning(t *testing.T) {
	c := newCluster(t, "lost", "10.59.0", "cp-1=11", "cp-2=12", "cp-3=13")
	file := c.write("load_balancer \"vip\" {}\n" + nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("cp-2", "control-plane", "12") + nodeBlock("cp-3", "control-plane", "13"))
	const mountVolumes = "mkdir -p /disk /var/lib/volumes && mount --bind /disk /var/lib/volumes"
	c.exec("cp-1", "sh", "-c", mountVolumes)
	c.must("apply", "-f", file)
	written := c.keeps("cp-1", 0, 5)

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
		c.says(c.run("plan", "-f", file), 4, "cp-2: its etcd data is missing", "--data-lost cp-2")
		c.says(c.run("apply", "-f", file, "--data-lost", "cp-2"), 0, "was moved to /var/lib/etcd/removed-")
		if n := c.voters("cp-2"); n != 3 {
			t.Errorf("there are %d voters, want 3", n)
		}
		c.has("cp-2", written)
		c.want(0, "plan", "-f", file)
	})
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
