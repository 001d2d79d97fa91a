//go:build torture

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const noNetwork = "no pod network is installed"

// TestOtherNetwork has kube-router as the pod network: first it is missing, then it comes, and last a cluster is made with it in one run.
func TestOtherNetwork(t *testing.T) {
	image := kubeRouterImage(t)
	c := newCluster(t, "othernet", "10.61.0", "cp-1=11", "w-1=21")
	bundle, snapshot := filepath.Join(c.dir, "router.bundle"), filepath.Join(c.dir, "snapshot.db")
	if err := copyFile(c.bundle(), bundle); err != nil {
		t.Fatal(err)
	}
	c.must("bundle", "add-image", bundle, image)
	file := c.writeSingle(`network { plugin = false }` + "\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21"))
	c.replaceIn(file, c.bundle(), bundle)
	manifests := func(name string) string { return fmt.Sprintf("%q, ", c.routerManifest(name)) }
	c.replaceIn(file, "{\n", "{\nmanifests = ["+manifests("echo")+"]\n")

	c.step("without a network", func(*testing.T) {
		c.says(c.run("apply", "-f", file), 1, noNetwork, "add one to manifests")
		c.says(c.run("status", "-f", file), 1, noNetwork)
		c.says(c.run("apply", "-f", file), 1, noNetwork)
		c.without("slipway-network")
	})
	c.step("a restore ends without one", func(*testing.T) {
		c.must("etcd", "snapshot", "-f", file, snapshot)
		c.says(c.run("backup", "restore", "-f", file, snapshot, "--accept=unproven-backup", "--yes"), 0, noNetwork)
	})
	c.step("the network comes, behind a rollout", func(*testing.T) {
		c.replaceIn(file, "manifests = [", "manifests = ["+manifests("kube-router"))
		c.replaceIn(file, "kubelet {", "kubelet {\nmax_pods = 90")
		c.must("apply", "-f", file)
		c.routed()
		c.becomesHealthy(file)
		c.ownPlugin("w-1")
		c.want(0, "plan", "-f", file)
	})
	c.step("slipway-network is refused, also without the state directory", func(t *testing.T) {
		c.replaceIn(file, "plugin = false", `plugin = "slipway"`)
		c.says(c.run("apply", "-f", file), 3, "network.plugin cannot be changed")
		if err := os.Rename(filepath.Join(c.dir, ".slipway"), filepath.Join(c.dir, "lost")); err != nil {
			t.Fatal(err)
		}
		c.says(c.run("apply", "-f", file), 3, "network.plugin cannot be changed")
		c.replaceIn(file, `"slipway"`, "false")
	})
	c.step("destroy", func(t *testing.T) {
		c.says(c.run("destroy", "-f", file, "--yes", "--purge"), 0, "reboot the machines")
		for _, m := range []string{"cp-1", "w-1"} {
			if left := c.exec(m, "sh", "-c", "ls -d /etc/cni /opt/cni /etc/slipway 2>/dev/null; true"); left != "" {
				t.Errorf("left on %s:\n%s", m, left)
			}
			c.lab("kill", m)
			c.lab("start", m)
		}
	})
	c.step("in one run", func(t *testing.T) {
		t.Log(c.want(0, "apply", "-f", file))
		c.routed()
		c.want(0, "plan", "-f", file)
	})
	c.part("nodes are confined", func(*testing.T) { c.nodesAreConfined() })
	c.step("a rollout and a restore with it", func(*testing.T) {
		c.replaceIn(file, "max_pods = 90", "max_pods = 80")
		c.must("apply", "-f", file)
		c.must("etcd", "snapshot", "-f", file, snapshot+"2")
		c.must("backup", "restore", "-f", file, snapshot+"2", "--accept=unproven-backup", "--yes")
		c.routed()
	})
}

// TestOtherNetworkByHand leaves Services and the pods' ranges to the user's network, too.
func TestOtherNetworkByHand(t *testing.T) {
	image := kubeRouterImage(t)
	c := newCluster(t, "othernet", "10.61.0", "cp-1=11", "w-1=21")
	c.bring("cp-1", "w-1")
	c.replaceIn(c.inside("cp-1", "opt/node.hcl"), "kubelet {", `network {
  plugin = false
  proxy  = false
  pods   = false
}
etcd { allow_slow_disk = true }
kubelet {`)
	const begin = "init -f node.hcl --bundle slipway.bundle"
	c.by("cp-1", 1, noNetwork, begin)
	t.Log(c.by("w-1", 0, "your pod network", c.ticket("w-1")))
	c.without("slipway-network", "kube-proxy")
	if ranges := strings.TrimSpace(c.kubectl("get", "nodes", "-o", "jsonpath={..podCIDR}")); ranges != "" {
		t.Errorf("the nodes have ranges: %s", ranges)
	}
	for i, m := range []string{"cp-1", "w-1"} {
		c.kubectl("annotate", "node", m, fmt.Sprintf("kube-router.io/pod-cidr=10.200.%d.0/24", i), fmt.Sprintf("kube-router.io/pod-cidrs=10.200.%d.0/24", i))
	}
	c.installRouter(image, "/usr/local/bin/kubelet", "cp-1", "w-1")
	c.by("cp-1", 0, "", begin)
	c.routed()
	c.kubectl("wait", "--for=condition=Available", "apiservice/v1beta1.metrics.k8s.io", "--timeout=3m")
}

// TestOtherNetworkIsTakenOver: kubeadm's cluster has kube-router and no kube-proxy. Nothing of its network changes.
func TestOtherNetworkIsTakenOver(t *testing.T) {
	image, payload, machines := kubeRouterImage(t), kubeadmPayload(t), []string{"cp-1", "w-1"}
	c := newCluster(t, "otheradm", "10.62.2", "cp-1=11", "w-1=21")
	c.installKubeadm(payload, machines)
	c.kubeadmCluster(machines, c.balance(controlPlanesOf(c, machines)...))
	c.kubectl("-n", "kube-system", "delete", "daemonset", "kube-proxy", "--cascade=foreground")
	c.installRouter(image, "/usr/bin/kubelet", machines...)
	c.ownPlugin("w-1")
	c.routed()
	c.useCluster()
	network := func() string {
		out := c.kubectl("-n", "kube-system", "get", "pods", "-l", "k8s-app in (kube-router,service-proxy)", "-o", "jsonpath={.items[*].status.containerStatuses[*].containerID}")
		const notSlipways = "metadata.name!=kubelet-approver,metadata.name!=slipway-cloud-controller"
		out += c.kubectl("get", "daemonsets", "-A", "-o", "name", "--field-selector", notSlipways)
		for _, m := range machines {
			out += c.exec(m, "sh", "-ec", "sha256sum /etc/cni/net.d/* /opt/cni/bin/*; stat -c '%n %a %i' /etc/cni/net.d /opt/cni/bin/*")
		}
		return out
	}
	file := filepath.Join(c.dir, "cluster.hcl")
	c.exportKubeadm(file)
	c.replaceIn(file, "network {", "etcd { allow_slow_disk = true }\nnetwork {")
	exported, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	c.replaceIn(file, regexp.MustCompile(`plugin += false`).FindString(string(exported)), `plugin = "slipway"`)
	c.replaceIn(file, regexp.MustCompile(`proxy += false`).FindString(string(exported)), `proxy = "nftables"`)
	c.says(c.run("plan", "-f", file, "--take-over"), 3, "Changed pod network", "Changed proxy")
	c.replaceIn(file, `"slipway"`, "false")
	c.replaceIn(file, `"nftables"`, "false")
	c.replaceIn(file, "  bundle =", "  accept_losses = [\"kube-scheduler.pod.env.GOGC\"]\n  bundle =") // customizeKubeadm sets it
	c.convertEtcd(file)

	before, objects, life := network(), c.everyObject(c.adminClient()), c.watch(machines)
	c.says(c.run("apply", "-f", file, "--take-over"), 0, "the pod network is kube-router")
	c.want(0, "plan", "-f", file)
	life.asBefore()
	if after := network(); after != before {
		t.Errorf("the network was\n%s\nand is\n%s", before, after)
	}
	c.kubectl("wait", "--for=condition=Available", "apiservice/v1beta1.metrics.k8s.io", "--timeout=3m")
	c.sameObjects(objects, c.everyObject(c.adminClient()))
	c.kubectl("delete", "pods", "-l", "app=echo")
	c.routed() // new pods get their network, too
	c.must("destroy", "-f", file, "--yes", "--purge")
	c.exec("w-1", "test", "-x", "/opt/cni/bin/bridge")
}
