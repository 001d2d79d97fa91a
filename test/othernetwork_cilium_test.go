//go:build torture

package test

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

// TestCilium installs Cilium from its chart in one apply, and runs the conformance tests of the network.
func TestCilium(t *testing.T) {
	t.Setenv("FOCUS", cmp.Or(os.Getenv("FOCUS"), "sig-network.*Conformance"))
	image := buildImage(t, "cilium", "example.com/cilium:test")
	t.Run("beside kube-proxy", func(t *testing.T) { testCilium(t, image, false) })
	t.Run("in place of kube-proxy", func(t *testing.T) { testCilium(t, image, true) })
}

func testCilium(t *testing.T, image string, replacesProxy bool) {
	c := newCluster(t, "cilium", "10.63.5", "cp-1=11", "w-1=21", "w-2=22")
	for _, m := range []string{"cp-1", "w-1", "w-2"} {
		c.confineCilium(m)
	}
	bundle := filepath.Join(c.dir, "cilium.bundle")
	noError(t, copyFile(c.bundle(), bundle))
	c.must("bundle", "add-image", bundle, image)

	proxy := `"nftables"`
	if replacesProxy {
		proxy = "false"
	}
	file := c.writeSingle(fmt.Sprintf(`
network {
  plugin = false
  proxy  = %s
}
chart "cilium" {
  source       = "%s/install/kubernetes/cilium"
  namespace    = "kube-system"
  values_files = ["%s/test/cilium/values.yaml"]
  values       = { kubeProxyReplacement = %t, k8sServiceHost = "auto", ipam = { mode = "kubernetes" }, cni = { chainingMode = "portmap" } }
}
`, proxy, moduleDir(t, "cilium", "github.com/cilium/cilium"), c.root, replacesProxy) +
		nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21") + nodeBlock("w-2", "worker", "22"))
	c.replaceIn(file, c.bundle(), bundle)

	c.step("one apply", func(*testing.T) {
		c.must("apply", "-f", file)
		c.becomesHealthy(file)
		c.want(0, "plan", "-f", file)
	})
	c.part("nodes are confined", func(*testing.T) { c.nodesAreConfined() })
	c.runUpstreamTests(file)
}

// confineCilium keeps Cilium's agent on a machine from changing the kernel for the whole computer. The agent would set
// two parameters that no namespace has for itself, and one of them stays until a reboot. It also attaches programs to
// the root of the machine's cgroups, which must therefore not be the computer's.
func (c *cluster) confineCilium(machine string) {
	c.exec(machine, "sh", "-ec", `
for name in unprivileged_bpf_disabled timer_migration; do mount -o bind,ro /proc/sys/kernel/$name /proc/sys/kernel/$name; done
mkdir /run/cgroups; mount -t cgroup2 none /run/cgroups
test -e /run/cgroups/cgroup.type # the true root has none
umount /run/cgroups`)
}
