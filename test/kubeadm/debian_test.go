//go:build torture

package kubeadm

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// TestDebiansContainerdIsTakenOver: the machines have Debian 13's containerd 1.7 and runc, with their unit and their configuration.
func TestDebiansContainerdIsTakenOver(t *testing.T) {
	payload, machines := kubeadmPayload(t), []string{"cp-1", "cp-2", "cp-3", "w-1"}
	var lab []string
	for _, m := range harness.LabMachines(machines) {
		lab = append(lab, m+"/debian13")
	}
	c := harness.NewCluster(t, "debadm", "10.88.2", lab...)
	installKubeadm(c, payload, machines, func(m string) {
		own := c.Exec(m, "sh", "-ec", `grep -o '".*/pause:.*"' /etc/containerd/config.toml
rm /usr/bin/containerd* /usr/bin/ctr /usr/bin/runc /usr/lib/systemd/system/containerd.service /etc/containerd/config.toml`)
		c.InstallFromDebian13(m, "containerd")
		// No registry has a pause image, and the lab's machines may not lower a score. Debian's folder of plugins is that of the packages.
		c.Exec(m, "sed", "-i", `/^ *\[plugins."io.containerd.grpc.v1.cri"\]/a sandbox_image = `+strings.TrimSpace(own)+`\nrestrict_oom_score_adj = true`,
			"/etc/containerd/config.toml")
		c.Exec(m, "ln", "-s", "/opt/cni/bin", "/usr/lib/cni")
	})
	endpoint := balance(c, controlPlanesOf(c, machines)...)
	runKubeadm(c, harness.NewKubeadmConfig(harness.KubernetesVersion(), endpoint), machines)
	upstreamFlannel(c, machines, endpoint)
	c.Kubectl("taint", "nodes", "-l", "node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/control-plane-")
	c.Kubectl("wait", "--for=condition=Ready", "node", "--all", "--timeout=120s")
	useCluster(c)
	c.Kubectl("create", "poddisruptionbudget", "web", "--selector=app=web", "--min-available=1")
	file := filepath.Join(c.Dir, "cluster.hcl")
	exportKubeadm(c, file)
	c.Says(c.Run("plan", "-f", file, "--take-over"), 2, "containerd goes from 1.7", "drained")

	life := watch(c, machines)
	life.isDrained = true
	c.KilledAt(`static pod kube-apiserver its manifest was moved`, "apply", "-f", file, "--take-over")
	if plan := c.Want(2, "plan", "-f", file); strings.Contains(plan, "with the member that it has") {
		t.Errorf("the interrupted control plane should be repaired first, and not join last:\n%s", plan)
	}
	t.Log(c.Must("apply", "-f", file, "--yes"))
	c.Want(0, "plan", "-f", file)
	life.asBefore()
	if got := c.Kubectl("get", "nodes", "-o", "wide"); strings.Contains(got, "containerd://1.") || strings.Contains(got, "SchedulingDisabled") {
		t.Errorf("the nodes are\n%s", got)
	}
	goesOn(c, machines)
}
