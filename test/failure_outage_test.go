//go:build torture

package test

import (
	"fmt"
	"testing"
	"time"
)

// TestOutageAndRemoval applies a file to a cluster that is down, and then removes a worker that does not answer.
// Nothing is deleted that no plan has shown, and no protection is skipped.
func TestOutageAndRemoval(t *testing.T) {
	c := newCluster(t, "outage", "10.83.0", "cp-1=11", "w-1=21")
	const pool = "address_pool \"public\" {\n addresses = [\"NET.200-NET.201\"]\n}\n"
	plane := "load_balancer \"node_local\" {}\n" + nodeBlock("cp-1", "control-plane", "11") // its image has a shell
	worker := nodeBlock("w-1", "worker", "21")
	c.must("apply", "-f", c.writeSingle(pool+plane+worker))
	c.takeNotes()
	c.kubectl("run", "bare", "--image", "slipway.local/pause:"+c.imageTag("pause"))

	c.step("a cluster that is down", func(t *testing.T) {
		c.exec("cp-1", "rm", "/etc/kubernetes/manifests/etcd.yaml", "/etc/kubernetes/manifests/kube-apiserver.yaml")
		c.exec("w-1", "sh", "-c", "echo '# drift' >>/var/lib/kubelet/config.yaml; systemctl restart kubelet")
		eventually(t, 2*time.Minute, "etcd and the API server to end", func() error {
			if left := c.exec("cp-1", "sh", "-c", "pgrep -f '^(etcd|kube-apiserver) ' || true"); left != "" {
				return fmt.Errorf("these run: %s", left)
			}
			return nil
		})
		c.writeSingle(plane + worker)
		c.says(c.run("plan"), 2, "started at once, since they do not serve", "no API server answers", "changed, Ready again")
		c.says(c.run("apply"), 1, "the control planes run again", "IPAddressPool slipway-addresses/public")
		c.kubectl("get", "ipaddresspool", "-n", "slipway-addresses", "public")
		c.says(c.run("apply", "--yes=false"), 3, "nothing was changed", "IPAddressPool slipway-addresses/public")

		c.exec("cp-1", "rm", "/etc/kubernetes/manifests/etcd.yaml", "/etc/kubernetes/manifests/kube-apiserver.yaml")
		c.exec("cp-1", "pkill", "-KILL", "-f", "^(etcd|kube-apiserver) ")
		c.writeSingle(pool + plane + worker)
		c.says(c.run("apply", "-o", "json"), 0, "could not be compared", "its kubelet is at work")
		c.want(0, "plan")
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
