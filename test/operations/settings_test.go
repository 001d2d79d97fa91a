//go:build torture

package operations

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/test/harness"
)

// upstreamSettings gives w-1 the static CPU manager, and w-2 another snapshotter.
const upstreamSettings = `
kubelet "pinned" {
  nodes  = { zone = "a" }
  config = { cpuManagerPolicy = "static", serializeImagePulls = false }
}
containerd "copies" {
  nodes  = { zone = "b" }
  config = { plugins = { "io.containerd.cri.v1.images" = { snapshotter = "native" } } }
}
component "kube-proxy" {
  config = { iptables = { masqueradeAll = false }, nftables = { minSyncPeriod = "2s" } }
}
`

// TestUpstreamSettings changes the settings of the kubelet, containerd and kube-proxy in a cluster that serves.
func TestUpstreamSettings(t *testing.T) {
	c := harness.NewCluster(t, "settings", "10.121.0", "cp-1=11", "w-1=21", "w-2=22")
	// For backups, cp-1 would keep the cluster file. So an apply that fails on a worker would change cp-1, too.
	nodes := "backup { enabled = false }\n" + harness.NodeBlock("cp-1", "control-plane", "11") +
		harness.NodeBlock("w-1", "worker", "21", `labels = { zone = "a" }`) + harness.NodeBlock("w-2", "worker", "22", `labels = { zone = "b" }`)
	with := func(old, new string) string {
		return c.WriteSingle(nodes + strings.Replace(upstreamSettings, old, new, 1))
	}
	file := c.WriteSingle(nodes)
	c.Must("apply", "-f", file)
	image := "slipway.local/pause:" + c.ImageTag("pause")

	c.Step("a new cluster reserves for the system", func(t *testing.T) {
		if free := c.Kubectl("get", "node", "w-1", "-o", "jsonpath={.status.allocatable.cpu}"); !strings.HasSuffix(strings.TrimSpace(free), "m") {
			t.Errorf("pods may use %s CPUs", free)
		}
	})
	c.Step("bad values change nothing", func(*testing.T) {
		const field = "serializeImagePulls = false"
		c.Says(c.Run("plan", "-f", with(field, `topologyManagerPolicy = "numa"`)), 3, "topologyManagerPolicy", "line")
		c.Says(c.Run("apply", "-f", with(field, "maxParallelImagePulls = 0")), 3, "maxParallelImagePulls", "would not start")
		c.Says(c.Run("apply", "-f", with(`"2s"`, `"2h"`)), 3, "minSyncPeriod", "kube-proxy")
		c.Says(c.Run("apply", "-f", with(field, `reservedSystemCPUs = "9999"`)), 4, "w-1", "reservedSystemCPUs")
		c.Must("plan", "-f", c.WriteSingle(nodes))
	})
	c.Step("workers are drained, and a Guaranteed pod has its own CPU", func(t *testing.T) {
		c.Kubectl("create", "deployment", "app", "--image", image)
		c.Kubectl("rollout", "status", "deployment/app", "--timeout=90s")
		before := c.Kubectl("get", "pods", "-l", "app=app", "-o", "name")
		c.Says(c.Run("plan", "-f", with("", "")), 2, "drained")
		c.Must("apply", "-f", file)
		c.Must("plan", "-f", file)
		if c.Kubectl("get", "pods", "-l", "app=app", "-o", "name") == before {
			t.Error("no pod was evicted")
		}
		all := c.Exec("w-2", "cat", "/sys/devices/system/cpu/online")
		if own, shared := guaranteedCPUs(c, "w-1", image), guaranteedCPUs(c, "w-2", image); strings.ContainsAny(own, "-,") || shared != strings.TrimSpace(all) {
			t.Errorf("the pods may run on the CPUs %s of w-1 and %s of w-2, which have %s", own, shared, all)
		}
		if proxy := c.Kubectl("get", "--namespace=kube-system", "configmap", "kube-proxy", "-o", "yaml"); !strings.Contains(proxy, "minSyncPeriod: 2s") {
			t.Errorf("kube-proxy has:\n%s", proxy)
		}
	})
	c.Step("a node on which no new pod starts is reverted", func(*testing.T) {
		broken := strings.Replace(upstreamSettings, "serializeImagePulls = false", `resolvConf = "/absent"`, 1)
		c.Says(c.Run("apply", "-f", c.WriteSingle(nodes+broken+`upgrade { gate_timeout = "40s" }`)), 6, "w-1", "a new pod starts", "/absent")
		c.Must("plan", "-f", with("", ""))
	})
	c.Step("the CPU manager starts with other CPUs, and with no policy", func(*testing.T) {
		c.Must("apply", "-f", with("serializeImagePulls = false", `reservedSystemCPUs = "1"`))
		c.Must("apply", "-f", c.WriteSingle(nodes))
		c.BecomesHealthy(file)
		if cordoned := c.Kubectl("get", "nodes", "-o", "jsonpath={.items[*].spec.unschedulable}"); strings.Contains(cordoned, "true") {
			c.T.Error("a node is still cordoned")
		}
	})
}

// guaranteedCPUs runs a Guaranteed pod with one CPU on the node, and returns the list of CPUs that it may use.
func guaranteedCPUs(c *harness.Cluster, node, image string) string {
	c.Kubectl("run", "guaranteed", "--image", image, "--override-type=strategic", "--overrides", `{"spec": {"nodeName": "`+node+`",
		"containers": [{"name": "guaranteed", "resources": {"limits": {"cpu": "1", "memory": "32Mi"}}}]}}`)
	defer c.Kubectl("delete", "pod", "guaranteed")
	c.Kubectl("wait", "--for=condition=Ready", "pod/guaranteed", "--timeout=90s")
	return strings.TrimSpace(c.Exec(node, "sh", "-ec", `pid=$(crictl inspect -o go-template --template '{{.info.pid}}' $(crictl ps -q --name guaranteed))
		grep Cpus_allowed_list /proc/$pid/status | cut -f2`))
}
