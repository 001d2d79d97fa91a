//go:build torture

package kubeadm

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// TestOtherNetworkIsTakenOver: kubeadm's cluster has kube-router and no kube-proxy. Nothing of its network changes. Its etcd is that
// of the previous version.
func TestOtherNetworkIsTakenOver(t *testing.T) {
	t.Setenv(etcdOf, harness.PreviousVersion)
	image, payload, machines := harness.KubeRouterImage(t), kubeadmPayload(t), []string{"cp-1", "w-1"}
	c := harness.NewCluster(t, "otheradm", "10.62.2", "cp-1=11", "w-1=21")
	installKubeadm(c, payload, machines)
	kubeadmCluster(c, machines, balance(c, controlPlanesOf(c, machines)...))
	c.Kubectl("-n", "kube-system", "delete", "daemonset", "kube-proxy", "--cascade=foreground")
	c.InstallRouter(image, "/usr/bin/kubelet", machines...)
	c.OwnPlugin("w-1")
	c.Routed()
	useCluster(c)
	network := func() string {
		out := c.Kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app in (kube-router,service-proxy)", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
		const notSlipways = "metadata.name!=kubelet-approver,metadata.name!=slipway-cloud-controller"
		out += c.Kubectl("get", "daemonsets", "-A", "-o", "name", "--field-selector", notSlipways)
		for _, m := range machines {
			out += c.Exec(m, "sh", "-ec", "sha256sum /etc/cni/net.d/* /opt/cni/bin/*; stat -c '%n %a %i' /etc/cni/net.d /opt/cni/bin/*")
		}
		return out
	}
	file := filepath.Join(c.Dir, "cluster.hcl")
	exportKubeadm(c, file)
	c.ReplaceIn(file, "network {", "etcd { allow_slow_disk = true }\nnetwork {")
	exported, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c.ReplaceIn(file, regexp.MustCompile(`plugin += false`).FindString(string(exported)), `plugin = "slipway"`)
	c.ReplaceIn(file, regexp.MustCompile(`proxy += false`).FindString(string(exported)), `proxy = "nftables"`)
	c.Says(c.Run("plan", "-f", file, "--take-over"), 3, "Changed pod network", "Changed proxy")
	c.ReplaceIn(file, `"slipway"`, "false")
	c.ReplaceIn(file, `"nftables"`, "false")
	c.ReplaceIn(file, "  bundle =", "  accept_losses = [\"kube-scheduler.pod.env.GOGC\"]\n  bundle =") // customizeKubeadm sets it

	before, objects, life := network(), everyObject(c, adminClient(c)), watch(c, machines)
	c.Says(c.Run("apply", "-f", file, "--take-over"), 0, "the pod network is kube-router")
	c.Want(0, "plan", "-f", file)
	life.asBefore()
	if after := network(); after != before {
		t.Errorf("the network was\n%s\nand is\n%s", before, after)
	}
	c.Kubectl("wait", "--for=condition=Available", "apiservice/v1beta1.metrics.k8s.io", "--timeout=3m")
	sameObjects(c, objects, everyObject(c, adminClient(c)))
	c.Kubectl("delete", "pods", "-l", "app=echo")
	c.Routed() // new pods get their network, too
	c.Must("destroy", "-f", file, "--yes", "--purge")
	c.Exec("w-1", "test", "-x", "/opt/cni/bin/bridge")
}
