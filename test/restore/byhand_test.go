//go:build torture

package restore

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/test/harness"
)

// TestRestoreByHand brings a cluster back that people made by hand, on one of its control planes after the others died, with the restore
// killed, and then on a machine that was in no cluster, after all of them did. Each time another control plane joins what there is then.
func TestRestoreByHand(t *testing.T) {
	c := harness.NewCluster(t, "handres", "10.60.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	planes := []string{"cp-1", "cp-2", "cp-3"}
	c.Bring("cp-1", "cp-2", "cp-3", "w-1")
	c.BeganByHand(planes)
	_, recipient := c.Key("identity")
	c.By("cp-1", 0, "", "token create")
	c.By("cp-1", 0, "", "backup create --recipients "+recipient+" /opt/a.slipway")
	pods := c.Kubectl("get", "pods", "-l", "app=web", "--field-selector", "spec.nodeName=w-1", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
	spoilByHand(c, "cp-1")

	const restore = "backup restore /opt/a.slipway --bundle /opt/slipway.bundle --yes"
	c.By("cp-1", 4, "two clusters must not run side by side", restore+" --gone cp-2,cp-3")
	c.By("w-1", 3, "this machine is a worker", restore)
	c.Lab("kill", "cp-2", "cp-3")
	c.By("cp-1", 4, "cannot be told from here", restore+" --gone cp-2,cp-9")
	c.By("cp-1", 3, "is cp-1 in its cluster", restore+" --gone cp-2,cp-3 --node-name cp-7")
	c.KilledAfter("cp-1", harness.KillMoments(t, 1, 5*time.Second, 45*time.Second)[0], restore+" --gone cp-2,cp-3")
	out := c.Said("cp-1", "status")
	t.Logf("status after the kill:\n%s", out)
	if strings.Contains(out, "is unfinished") && !strings.Contains(out, "slipway backup restore /opt/a.slipway --gone cp-2,cp-3 finishes it") {
		t.Errorf("status does not say how it goes on:\n%s", out)
	}
	c.By("cp-1", 0, "This machine is the only control plane", restore+" --gone cp-2,cp-3")
	restoredByHand(c, "cp-1", pods)

	c.StartGivenUp("cp-2", "cp-3")
	c.By("cp-2", 0, "", "reset --yes --purge")
	c.By("cp-2", 0, "is a control plane of the cluster", c.Ticket("cp-2")+harness.WithCertificateKey)
	if n := c.Voters("cp-1"); n != 2 {
		t.Errorf("%d voters, want 2", n)
	}
	if out := c.Exec("cp-2", "ls", "/var/lib/slipway/cluster/state/snapshots"); !strings.Contains(out, "-before-members.slipway") {
		t.Errorf("it has kept no snapshot before it joined: %s", out)
	}

	t.Run("new machine", func(*testing.T) { restoresAnew(c, pods) })
}

// restoresAnew loses every control plane, and makes another machine the only one.
func restoresAnew(c *harness.Cluster, pods string) {
	c.T.Helper()
	if err := harness.CopyFile(c.Inside("cp-1", "opt/a.slipway"), filepath.Join(c.Dir, "a.slipway")); err != nil {
		c.T.Fatal(err)
	}
	c.LabUp("cp-4=14") // which would start the others again
	c.Lab("kill", "cp-1", "cp-2", "cp-3")
	c.Bring("cp-4")
	opt := c.Inside("cp-4", "opt")
	for _, name := range []string{"a.slipway", "identity"} {
		if err := harness.CopyFile(filepath.Join(c.Dir, name), filepath.Join(opt, name)); err != nil {
			c.T.Fatal(err)
		}
	}
	c.Exec("cp-4", "chmod", "600", "/opt/identity")
	restore := "backup restore /opt/a.slipway --bundle /opt/slipway.bundle --yes --accept replace-original --gone cp-1,cp-2,cp-3 --ca-hash " + c.CAHash("w-1")
	c.By("cp-4", 3, "with --here", restore)
	c.By("cp-4", 3, "--identity", restore+" --here")
	c.By("cp-4", 4, "--gone cp-1", strings.Replace(restore, "--gone cp-1,cp-2,cp-3", "--here --identity /opt/identity", 1))
	c.Exec("cp-4", "bash", "-c", "! ls /etc/kubernetes /var/lib/slipway/inventory.json /var/lib/slipway/cluster/cluster.hcl 2>/dev/null")
	c.KilledAfter("cp-4", harness.KillMoments(c.T, 1, 5*time.Second, 35*time.Second)[0], restore+" --here --identity /opt/identity")
	c.By("cp-4", 0, "This machine is the only control plane", restore+" --here --identity /opt/identity")
	restoredByHand(c, "cp-4", pods)
	if out := c.AsAdmin("cp-4", "get", "nodes", "-o", "name"); out != "node/cp-4\nnode/w-1\n" {
		c.T.Errorf("nodes:\n%s", out)
	}
}

func spoilByHand(c *harness.Cluster, machine string) {
	c.T.Helper()
	c.AsAdmin(machine, "delete", "configmap", "kept")
	c.AsAdmin(machine, "create", "configmap", "later", "--from-literal=a=b")
}

// restoredByHand wants what the archive holds, on that one control plane, with the worker's pods as they were.
func restoredByHand(c *harness.Cluster, machine, pods string) {
	c.T.Helper()
	if out := c.AsAdmin(machine, "get", "configmaps", "-o", "name"); !strings.Contains(out, "/kept\n") || strings.Contains(out, "/later\n") {
		c.T.Errorf("ConfigMaps on %s:\n%s", machine, out)
	}
	if out := c.AsAdmin(machine, "-n", "kube-system", "get", "secrets", "-o", "name"); strings.Contains(out, "bootstrap-token-") {
		c.T.Errorf("a join token has come back:\n%s", out)
	}
	if n := c.Voters(machine); n != 1 {
		c.T.Errorf("%d voters, want 1", n)
	}
	c.Answers("w-1", time.Minute)
	harness.Eventually(c.T, 3*time.Minute, "all healthy", func() error {
		if out := c.Said(machine, "status"); !strings.HasSuffix(out, "exit 0\n") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	c.AsAdmin(machine, "wait", "--for=condition=Ready", "node/w-1", "--timeout=120s")
	c.AsAdmin(machine, "-n", "kube-system", "wait", "--for=condition=Available", "deployment", "--all", "--timeout=120s")
	now := c.AsAdmin(machine, "get", "pods", "-l", "app=web", "--field-selector", "spec.nodeName=w-1", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
	for _, was := range strings.Fields(pods) { // more may have come, from control planes that are gone
		if !strings.Contains(now, was) {
			c.T.Errorf("the worker's containers were %s and are %s", pods, now)
		}
	}
	declared := c.AsAdmin(machine, "-n", "kube-system", "get", "configmap", "slipway", "-o", "yaml")
	if strings.Contains(declared, `node "cp-3"`) || !strings.Contains(declared, fmt.Sprintf("node %q", machine)) {
		c.T.Errorf("those who join are told of other control planes:\n%s", declared)
	}
}
