//go:build torture

package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/config/kubeversion"
	"github.com/slipway/slipway/test/harness"
)

const next = "--bundle /opt/next.bundle"

// found is the name under which a machine finds the bundle of the new version by itself.
var found = "/opt/slipway-" + harness.DefaultVersion + "-amd64.bundle"

// TestUpgradeByHand takes a cluster of people who go from machine to machine to the next version, with the mistakes that they make on
// the way, and a run that is killed; then an operator takes it over, and finds nothing to change.
func TestUpgradeByHand(t *testing.T) {
	t.Setenv("KUBERNETES", harness.PreviousVersion)
	c := harness.NewCluster(t, "handup", "10.91.1", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21", "w-2=22")
	planes, all := []string{"cp-1", "cp-2", "cp-3"}, []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	c.Bring(all...)
	for _, m := range all {
		if err := harness.CopyFile(harness.BundlePath(c.Root, harness.DefaultVersion), c.Inside(m, "opt/next.bundle")); err != nil {
			t.Fatal(err)
		}
		c.AppendFile(m, "node.hcl", "upgrade { drain_timeout = \"20s\" }\n")
	}
	c.BeganByHand(planes)
	stop := polls(c, "w-1")
	refusesToUpgrade(c, planes)
	for _, m := range all { // under its own name it is found
		c.Exec(m, "mv", "/opt/next.bundle", found)
	}
	c.T.Log(c.By("cp-1", 2, found, "upgrade plan"))
	putBackByHand(c)
	upgradesPlanes(c, planes)
	upgradesWorker(c)
	c.T.Log(c.By("cp-3", 0, "on every machine", "upgrade finish"))
	c.By("cp-3", 0, "No changes", "upgrade finish")
	c.By("cp-1", 0, "the newest that this slipway knows", "upgrade plan")
	asked, failed, longest := stop()
	t.Logf("the API through the shared address: %d requests, %d failed, at most %s in a row", asked, failed, longest)
	upgradedByHand(c, append(planes, "w-1"))

	c.By("w-2", 0, "is a node of the cluster", c.Ticket("w-2")+" --bundle "+found) // the last --bundle counts
	harness.Eventually(t, time.Minute, "all healthy", func() error {
		if out := c.Said("cp-1", "status"); !strings.HasSuffix(out, "exit 0\n") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	t.Setenv("KUBERNETES", harness.DefaultVersion)
	c.Adopted(all)
	c.By("cp-2", 3, "slipway apply looks after this cluster", "upgrade plan")
	c.By("w-1", 3, "slipway apply looks after this", "upgrade node")
}

// refusesToUpgrade wants a clear word for each mistake, and nothing changed by any.
func refusesToUpgrade(c *harness.Cluster, planes []string) {
	c.T.Helper()
	runs := func() (out string) {
		for _, m := range planes {
			out += c.Exec(m, "bash", "-c", "sha256sum /etc/kubernetes/manifests/* /var/lib/slipway/cluster/cluster.hcl; ls /var/lib/slipway/cluster/state")
		}
		return out + c.Kubectl("-n", "kube-system", "get", "configmap", "slipway", "-o", "jsonpath={.data}")
	}
	before := runs()
	c.T.Log(c.By("cp-1", 2, "slipway upgrade plan "+harness.DefaultVersion, "upgrade plan"))
	c.T.Log(c.By("cp-2", 2, "slipway upgrade node", "upgrade plan "+harness.DefaultVersion+" "+next))
	c.By("cp-1", 3, "does not go back", "upgrade apply "+kubeversion.Known()[0].Newest+" "+next)
	c.By("cp-1", 3, "Kubernetes 1.99 needs a newer Slipway", "upgrade plan 1.99.0")
	c.By("cp-1", 1, "is for Kubernetes "+harness.PreviousVersion, "upgrade apply "+harness.DefaultVersion+" --bundle /opt/slipway.bundle")
	c.By("cp-1", 1, "no bundle for Kubernetes "+harness.DefaultVersion, "upgrade apply "+harness.DefaultVersion)
	c.By("cp-2", 0, "no change of version is under way", "upgrade node "+next)
	c.By("w-1", 0, "no change of version is under way", "upgrade node "+next)
	c.By("w-1", 3, "this machine is a worker", "upgrade apply "+harness.DefaultVersion+" "+next)
	c.By("w-2", 3, "in no cluster that was made by hand", "upgrade node "+next)
	c.By("cp-1", 3, "is not taken back", "rollback --yes")
	if after := runs(); after != before {
		c.T.Fatalf("what was refused has changed something:\n%s", harness.DiffLines(before, after))
	}
}

// putBackByHand is a first control plane whose API server does not come up at the new version, for it is killed again and again: it is
// put back, and the cluster is declared to be what it was.
func putBackByHand(c *harness.Cluster) {
	c.T.Helper()
	c.Exec("cp-1", "systemd-run", "--unit=killer", "bash", "-c",
		"while sleep 0.5; do grep -q v"+harness.DefaultVersion+" /etc/kubernetes/manifests/kube-apiserver.yaml && pkill -9 -f 'kube-apiserve[r] --bind'; done")
	start := time.Now()
	c.T.Log(c.By("cp-1", 6, "it was put back to what it ran before", "upgrade apply --yes "+harness.DefaultVersion))
	c.T.Logf("put back in %.0f s", time.Since(start).Seconds())
	c.Exec("cp-1", "systemctl", "stop", "killer")
	if out := c.AsAdmin("cp-2", "get", "nodes", "--no-headers"); strings.Count(out, "v"+harness.PreviousVersion) != 4 || strings.Contains(out, "NotReady") {
		c.T.Errorf("nodes:\n%s", out)
	}
	c.By("cp-2", 0, "no change of version is under way", "upgrade node")
	c.By("cp-2", 2, "The cluster runs Kubernetes "+harness.PreviousVersion, "upgrade plan")
}

// upgradesPlanes changes one control plane after the other; runs on the first and the second are killed, and run again.
func upgradesPlanes(c *harness.Cluster, planes []string) {
	c.T.Helper()
	killed := func(machine, arguments string, after time.Duration) {
		log := c.KilledAfter(machine, after, arguments)
		c.T.Logf("killed in %s", harness.LastStep(log))
	}
	timed := func(machine, words, arguments string) string {
		start := time.Now()
		out := c.By(machine, 0, words, arguments)
		c.T.Logf("%s: %s: %.0f s", machine, arguments, time.Since(start).Seconds())
		return out
	}
	killed("cp-1", "upgrade apply --yes "+harness.DefaultVersion, 25*time.Second)
	c.T.Log(timed("cp-1", "Next, on cp-2, cp-3", "upgrade apply --yes "+harness.DefaultVersion))
	c.By("cp-1", 0, "cp-1 is at Kubernetes "+harness.DefaultVersion+" already", "upgrade apply "+harness.DefaultVersion)
	c.By("cp-2", 3, "slipway upgrade node", "upgrade apply "+harness.DefaultVersion)
	c.By("cp-3", 3, "is unfinished, begun on cp-1", "upgrade apply "+harness.PreviousVersion)
	c.By("w-1", 3, "workers come after the control planes", "upgrade node")
	c.By("w-2", 4, "its control planes cp-2 and cp-3 are not there yet", c.Ticket("w-2")+" --bundle "+found)
	c.By("cp-1", 3, "finish it first", "export")
	c.By("cp-1", 1, "is unfinished, begun on cp-1", "status")
	c.By("cp-2", 3, "not at Kubernetes "+harness.DefaultVersion+" yet", "upgrade finish")
	c.T.Log(c.By("cp-3", 2, "slipway upgrade finish", "upgrade plan"))
	killed("cp-2", "upgrade node", 5*time.Second)
	killed("cp-2", "upgrade node", 9*time.Second)
	timed("cp-2", "Next, on cp-3", "upgrade node")
	c.T.Log(timed("cp-3", "Then, on w-1", "upgrade node"))
	for _, m := range planes {
		if n := c.Voters(m); n != 3 {
			c.T.Errorf("%s sees %d voters, want 3", m, n)
		}
	}
}

// upgradesWorker changes the worker, which a disruption budget keeps from it at first.
func upgradesWorker(c *harness.Cluster) {
	c.T.Helper()
	c.Kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=4")
	harness.Eventually(c.T, time.Minute, "the budget to count its pods", func() error {
		if out := c.Kubectl("get", "poddisruptionbudget", "web", "-o", "jsonpath={.status.expectedPods}"); out != "4" {
			return fmt.Errorf("%q", out)
		}
		return nil
	})
	c.T.Log(c.By("w-1", 1, "a disruption budget keeps it", "upgrade node --yes"))
	if out := c.Kubectl("get", "node", "w-1", "--no-headers"); strings.Contains(out, "SchedulingDisabled") || !strings.Contains(out, "v"+harness.PreviousVersion) {
		c.T.Errorf("a worker that could not be drained: %s", out)
	}
	c.Kubectl("delete", "poddisruptionbudget", "web")
	c.KilledAfter("w-1", 1500*time.Millisecond, "upgrade node --yes")
	start := time.Now()
	c.T.Log(c.By("w-1", 0, "slipway upgrade finish", "upgrade node --yes"))
	c.T.Logf("w-1 in %.0f s", time.Since(start).Seconds())
	c.By("w-1", 0, "No changes", "upgrade node")
	if out := c.Kubectl("get", "pods", "-o", "wide", "--field-selector=spec.nodeName=w-1,status.phase=Running", "--no-headers"); strings.Contains(out, "web") {
		c.T.Errorf("pods that a drain moves are still there:\n%s", out)
	}
}

// upgradedByHand wants all of it at the new version, and nothing left of the old one.
func upgradedByHand(c *harness.Cluster, machines []string) {
	c.T.Helper()
	if out := c.AsAdmin("cp-2", "get", "nodes", "--no-headers"); strings.Count(out, "v"+harness.DefaultVersion) != len(machines) || strings.Contains(out, "SchedulingDisabled") {
		c.T.Errorf("nodes:\n%s", out)
	}
	images := c.AsAdmin("cp-2", "get", "pods", "-A", "-o", "jsonpath={range .items[*]}{.metadata.name} {.spec.containers[*].image}{\"\\n\"}{end}")
	if strings.Contains(images, harness.PreviousVersion) || strings.Count(images, "kube-proxy:v"+harness.DefaultVersion) != len(machines) {
		c.T.Errorf("pods run:\n%s", images)
	}
	for _, m := range machines {
		if out := c.Exec(m, "ctr", "-n", "k8s.io", "images", "list", "-q"); strings.Contains(out, harness.PreviousVersion) || !strings.Contains(out, "kube-proxy:v"+harness.DefaultVersion) {
			c.T.Errorf("images on %s:\n%s", m, out)
		}
	}
	if out := c.AsAdmin("cp-2", "get", "configmap", "kept", "-o", "jsonpath={.data.a}"); out != "b" {
		c.T.Errorf("what was in the cluster is %q", out)
	}
	if out := c.AsAdmin("cp-2", "-n", "kube-system", "get", "configmap", "slipway", "-o", "jsonpath={.data}"); !strings.Contains(out, harness.DefaultVersion) || strings.Contains(out, "upgrade.json") {
		c.T.Errorf("the declaration:\n%s", out)
	}
	c.Exec("cp-1", "bash", "-c", "set -e; ls /var/lib/slipway/cluster/state/snapshots/*.slipway")
	snapshots, err := filepath.Glob(c.Inside("cp-1", "var/lib/slipway/cluster/state/snapshots/*.slipway"))
	harness.NoError(c.T, err)
	for _, path := range snapshots {
		harness.NoError(c.T, harness.CopyFile(c.PlainSnapshot(path), c.Inside("cp-1", "opt/snapshot.db")))
		c.Exec("cp-1", "etcdutl", "snapshot", "status", "/opt/snapshot.db")
	}
}

// polls asks the API at the endpoint from a machine, each time with a new connection, until stop, which tells how that went.
func polls(c *harness.Cluster, machine string) (stop func() (asked, failed int, longest time.Duration)) {
	c.T.Helper()
	script := fmt.Sprintf(`while :; do curl -sk --max-time 1 https://%s.100:6443/readyz >/dev/null && echo "$(date +%%s%%3N) ok" || echo "$(date +%%s%%3N) no"; sleep 0.1; done >/opt/polled`, c.Net)
	c.Exec(machine, "systemd-run", "--unit=polls", "bash", "-c", script)
	return func() (asked, failed int, longest time.Duration) {
		c.Exec(machine, "systemctl", "stop", "polls")
		text, err := os.ReadFile(c.Inside(machine, "opt/polled"))
		if err != nil {
			c.T.Fatal(err)
		}
		var since, at int64
		var how string
		for line := range strings.Lines(string(text)) {
			if n, err := fmt.Sscan(line, &at, &how); n != 2 || err != nil {
				continue
			}
			asked++
			switch {
			case how == "no":
				failed++
				if since == 0 {
					since = at
				}
			case since != 0:
				longest, since = max(longest, time.Duration(at-since)*time.Millisecond), 0
			}
		}
		return asked, failed, longest
	}
}
