//go:build torture

package test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestHighlyAvailableCluster installs five machines with Debian 12 and 13, uses the cluster, breaks machines in it, and destroys it.
// A part that fails does not end the test.
func TestHighlyAvailableCluster(t *testing.T) {
	c := newCluster(t, "ha", "10.81.0", "cp-1=11", "cp-2=12/debian13", "cp-3=13", "w-1=21", "w-2=22/debian13")
	file := c.write(highlyAvailable())
	all := []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	before := map[string]string{}
	for _, m := range all {
		before[m] = c.inventory(m)
	}
	c.part("plan of bare machines shows everything", func(t *testing.T) {
		out := c.want(2, "plan", "-f", file)
		for _, m := range all {
			if !strings.Contains(out, m) {
				t.Errorf("plan does not speak of %s:\n%s", m, out)
			}
		}
	})
	c.part("apply", func(t *testing.T) {
		c.must("apply", "-f", file, "--log", filepath.Join(c.dir, "apply.log"))
		c.becomesReady(all...)
	})
	c.part("a log holds commands and no secrets", func(t *testing.T) { c.logIsHarmless(filepath.Join(c.dir, "apply.log")) })
	c.part("a second apply changes nothing", func(t *testing.T) {
		c.want(0, "plan", "-f", file)
		started := c.exec("cp-1", "systemctl", "show", "-p", "ActiveEnterTimestamp", "kubelet", "containerd")
		c.must("apply", "-f", file)
		if now := c.exec("cp-1", "systemctl", "show", "-p", "ActiveEnterTimestamp", "kubelet", "containerd"); now != started {
			t.Errorf("units were restarted:\n%s%s", started, now)
		}
	})
	c.part("status is healthy", func(t *testing.T) { c.becomesHealthy(file) })
	c.part("services answer", func(t *testing.T) { c.servicesAnswer(all) })
	c.part("Services get addresses", func(t *testing.T) { c.servicesHaveAddresses(file, all, func() {}) })
	c.part("NetworkPolicies are enforced", func(t *testing.T) {
		c.policiesAreEnforced("cp-2", "cp-3")
		c.inShop("delete", "pods", "--all") // the policies stay, so the other parts run with the rules in place
	})
	c.part("crictl shows each machine's pods", func(t *testing.T) { c.crictlAnswers(all) })
	c.part("the CIS benchmark finds nothing", func(t *testing.T) {
		c.benchmarked("control-plane", "cp-1", "cp-2", "cp-3")
		c.benchmarked("worker", "w-1", "w-2")
	})
	c.part("drift is shown and mended", func(t *testing.T) { c.driftIsMended(file) })
	c.part("secrets are sealed and strangers kept out", func(t *testing.T) { c.hardened() })
	c.part("admission refuses attacks", func(t *testing.T) {
		c.admissionRefusesAttacks()
		c.try(c.as(""), "POST", "namespaces/default/services", service("s", "192.0.2.1", 80), "Use of external IPs is denied")
	})
	c.part("the holder of the address loses power", func(t *testing.T) { c.holderDies(all) })
	c.part("an API server hangs", func(t *testing.T) { c.serverHangs() })
	c.part("a file of another name cannot destroy it", func(*testing.T) { c.strangerCannotDestroy() })
	c.part("a lost state directory is rebuilt", func(t *testing.T) { c.stateIsRebuilt(file) })
	c.part("a worker comes and goes", func(t *testing.T) { c.workerComesAndGoes(file, all) })
	c.part("destroy leaves the machines as they were found", func(t *testing.T) {
		c.must("destroy", "-f", file, "--yes", "--purge")
		for _, m := range all {
			if after := c.inventory(m); after != before[m] {
				t.Errorf("%s differs:\n%s", m, diff(before[m], after))
			}
		}
	})
}

// driftIsMended breaks one thing of each kind on a worker and a control plane.
func (c *cluster) driftIsMended(file string) {
	t := c.t
	c.exec("w-2", "sed", "-i", "s/RestartSec=2/RestartSec=3/", "/etc/systemd/system/kubelet.service")
	if out := c.run("status", "-f", file, "-o", "json").stdout; !strings.Contains(out, "kubelet.service was changed") ||
		strings.Count(out, `"warning": true`) != 1 {
		t.Errorf("status must report drift on w-2, and on no other machine:\n%s", out)
	}
	c.exec("w-1", "sh", "-c", "sysctl -q -w net.bridge.bridge-nf-call-iptables=0; systemctl stop kubelet; ctr -n k8s.io images rm $(ctr -n k8s.io images ls -q | grep coredns) >/dev/null; chmod 600 /etc/containerd/config.toml")
	c.exec("cp-2", "sh", "-c", "sed -i s/audit-log-maxage=30/audit-log-maxage=31/ /etc/kubernetes/manifests/kube-apiserver.yaml")
	c.exec("cp-2", "sh", "-c", "echo >>/etc/kubernetes/pki/scheduler/client.conf")
	scheduler := func() string { return c.exec("cp-2", "pgrep", "-f", "^kube-scheduler") }
	oldScheduler := scheduler()
	c.exec("cp-3", "chown", "root:root", "/var/lib/etcd/member/snap/db")
	out := c.want(2, "plan", "-f", file, "--full")
	for _, want := range []string{"net.bridge.bridge-nf-call-iptables", "kubelet.service", "coredns", "/etc/containerd/config.toml", "RestartSec=3", "audit-log-maxage=31", "/var/lib/etcd/member/snap/db belongs to 0:0",
		"inputs were edited: file /etc/kubernetes/pki/scheduler/client.conf"} {
		if !strings.Contains(out, want) {
			t.Errorf("plan does not speak of %s:\n%s", want, out)
		}
	}
	started := c.exec("cp-1", "systemctl", "show", "-p", "ActiveEnterTimestamp", "kubelet", "containerd")
	c.must("apply", "-f", file)
	c.want(0, "plan", "-f", file)
	if now := c.exec("cp-1", "systemctl", "show", "-p", "ActiveEnterTimestamp", "kubelet", "containerd"); now != started {
		t.Errorf("units of a machine without drift were restarted")
	}
	if scheduler() == oldScheduler {
		t.Error("the scheduler still runs, although it may have read the edited file")
	}
}

// hardened checks what must not be possible on a control plane.
func (c *cluster) hardened() {
	t := c.t
	ctx := context.Background()
	if _, err := c.client().CoreV1().ServiceAccounts("default").Get(ctx, "default", metav1.GetOptions{}); err != nil {
		t.Fatal(err)
	}
	c.sealsSecrets()
	c.etcdHasPriority("cp-1")
	for path, want := range map[string]string{"/readyz": "200", "/api": "401", "/version": "401"} {
		// On a busy machine a server may say of itself for a moment that it is not ready.
		eventually(t, time.Minute, "a stranger asking for "+path, func() error {
			if got := c.exec("w-1", "curl", "-sk", "-o", "/dev/null", "-w", "%{http_code}", "https://"+c.net+".11:6443"+path); got != want {
				return fmt.Errorf("gets %s, want %s", got, want)
			}
			return nil
		})
	}
	if got := c.exec("w-1", "curl", "-sk", "-o", "/dev/null", "-w", "%{http_code}", "https://"+c.net+".11:10250/pods"); got != "401" {
		t.Errorf("a stranger asking a kubelet for its pods gets %s", got)
	}
	if got := c.exec("cp-1", "stat", "-c", "%a", "/var/lib/etcd"); strings.TrimSpace(got) != "700" {
		t.Errorf("etcd's directory has mode %s", got)
	}
}

// holderDies cuts the power of the machine that holds the shared address.
func (c *cluster) holderDies(all []string) {
	t := c.t
	cps := []string{"cp-1", "cp-2", "cp-3"}
	holders := c.holders(cps...)
	if len(holders) != 1 {
		t.Fatalf("holders of the address: %v", holders)
	}
	client := c.freshly()
	c.lab("kill", holders[0])
	c.answersAgain(client, "the power cut")
	rest := slices.DeleteFunc(slices.Clone(cps), func(m string) bool { return m == holders[0] })
	if now := c.holders(rest...); len(now) != 1 {
		t.Errorf("holders after the power cut: %v", now)
	}
	c.says(c.run("apply"), 8, "skipped: "+holders[0])
	c.exec(rest[0], "sh", "-c", "echo >>/etc/kubernetes/manifests/etcd.yaml")
	c.says(c.run("apply"), 4, "it cannot be skipped", rest[0]+" would restart")
	c.exec(rest[0], "truncate", "-s", "-1", "/etc/kubernetes/manifests/etcd.yaml")
	c.lab("start", holders[0])
	eventually(t, 4*time.Minute, "the machine back in the cluster by itself", func() error { return allReady(c.client(), all...) })
	if now := c.holders(cps...); len(now) != 1 {
		t.Errorf("holders after power came back: %v", now)
	}
	c.becomesHealthy(filepath.Join(c.dir, "cluster.hcl")) // three voters among the rest
}

// serverHangs stops one API server's process, so that it accepts connections and never answers.
func (c *cluster) serverHangs() {
	client := c.freshly()
	c.exec("cp-2", "pkill", "-STOP", "-f", "^kube-apiserver")
	c.answersAgain(client, "the API server hung")
	c.exec("cp-2", "pkill", "-CONT", "-f", "^kube-apiserver")
	c.serverIsReady("cp-2")
}

// stateIsRebuilt loses the operator's directory and goes on with the same cluster.
func (c *cluster) stateIsRebuilt(file string) {
	t := c.t
	hash := func() string {
		text, err := os.ReadFile(c.kubeconfig())
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%x", sha256.Sum256(text))
	}
	before := hash()
	state, err := filepath.Glob(filepath.Join(c.dir, ".slipway", "*"))
	if err != nil || len(state) != 1 {
		t.Fatalf("state directories: %v, %v", state, err)
	}
	if err := os.Rename(state[0], filepath.Join(c.dir, "lost")); err != nil {
		t.Fatal(err)
	}
	c.want(0, "plan", "-f", file)
	if after := hash(); after != before {
		t.Error("the kubeconfig is another after the state directory was rebuilt")
	}
	c.says(c.run("apply", "-f", file), 0, "No changes") // from now on, the record's last apply counts as this directory's own
}

// workerComesAndGoes adds a machine to the file and takes it out again.
func (c *cluster) workerComesAndGoes(file string, all []string) {
	t := c.t
	c.labUp(append(highlyAvailableMachines(), "w-3=23")...)
	before := c.inventory("w-3")
	c.write(highlyAvailable() + nodeBlock("w-3", "worker", "23"))
	started := c.exec("w-1", "systemctl", "show", "-p", "ActiveEnterTimestamp", "kubelet", "containerd")
	c.must("apply", "-f", file)
	c.becomesReady(append(slices.Clone(all), "w-3")...)
	if now := c.exec("w-1", "systemctl", "show", "-p", "ActiveEnterTimestamp", "kubelet", "containerd"); now != started {
		t.Error("adding a worker restarted another's units")
	}
	c.write(highlyAvailable())
	c.says(c.run("apply", "-f", file, "--yes=false"), 3, "nothing was changed: These nodes leave the cluster, and their machines are cleaned: w-3", "needs --yes")
	c.becomesReady(append(slices.Clone(all), "w-3")...)
	asked := exec.Command("script", "-qec", c.binary+" apply -f "+file, "/dev/null") // a terminal
	asked.Dir, asked.Stdin = c.dir, strings.NewReader(c.name+"\n")
	if out, err := asked.CombinedOutput(); err != nil || !strings.Contains(string(out), "Type "+c.name+" to go on") {
		t.Fatalf("%v\n%s", err, out)
	}
	c.becomesReady(all...)
	if after := c.inventory("w-3"); after != before {
		t.Errorf("the removed worker differs from how it was found:\n%s", diff(before, after))
	}
}
