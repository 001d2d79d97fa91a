//go:build torture

package test

import (
	"strings"
	"testing"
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
	c := newCluster(t, "settings", "10.121.0", "cp-1=11", "w-1=21", "w-2=22")
	nodes := nodeBlock("cp-1", "control-plane", "11") +
		nodeBlock("w-1", "worker", "21", `labels = { zone = "a" }`) + nodeBlock("w-2", "worker", "22", `labels = { zone = "b" }`)
	with := func(old, new string) string {
		return c.writeSingle(nodes + strings.Replace(upstreamSettings, old, new, 1))
	}
	file := c.writeSingle(nodes)
	c.must("apply", "-f", file)
	image := "slipway.local/pause:" + c.imageTag("pause")

	c.step("a new cluster reserves for the system", func(t *testing.T) {
		if free := c.kubectl("get", "node", "w-1", "-o", "jsonpath={.status.allocatable.cpu}"); !strings.HasSuffix(strings.TrimSpace(free), "m") {
			t.Errorf("pods may use %s CPUs", free)
		}
	})
	c.step("bad values change nothing", func(*testing.T) {
		const field = "serializeImagePulls = false"
		c.says(c.run("plan", "-f", with(field, `topologyManagerPolicy = "numa"`)), 3, "topologyManagerPolicy", "line")
		c.says(c.run("apply", "-f", with(field, "maxParallelImagePulls = 0")), 3, "maxParallelImagePulls", "would not start")
		c.says(c.run("apply", "-f", with(`"2s"`, `"2h"`)), 3, "minSyncPeriod", "kube-proxy")
		c.says(c.run("apply", "-f", with(field, `reservedSystemCPUs = "9999"`)), 4, "w-1", "reservedSystemCPUs")
		c.must("plan", "-f", c.writeSingle(nodes))
	})
	c.step("workers are drained, and a Guaranteed pod has its own CPU", func(t *testing.T) {
		c.kubectl("create", "deployment", "app", "--image", image)
		c.kubectl("rollout", "status", "deployment/app", "--timeout=90s")
		before := c.kubectl("get", "pods", "-l", "app=app", "-o", "name")
		c.says(c.run("plan", "-f", with("", "")), 2, "drained")
		c.must("apply", "-f", file)
		c.must("plan", "-f", file)
		if c.kubectl("get", "pods", "-l", "app=app", "-o", "name") == before {
			t.Error("no pod was evicted")
		}
		all := c.exec("w-2", "cat", "/sys/devices/system/cpu/online")
		if own, shared := c.guaranteedCPUs("w-1", image), c.guaranteedCPUs("w-2", image); strings.ContainsAny(own, "-,") || shared != strings.TrimSpace(all) {
			t.Errorf("the pods may run on the CPUs %s of w-1 and %s of w-2, which have %s", own, shared, all)
		}
		if proxy := c.kubectl("get", "--namespace=kube-system", "configmap", "kube-proxy", "-o", "yaml"); !strings.Contains(proxy, "minSyncPeriod: 2s") {
			t.Errorf("kube-proxy has:\n%s", proxy)
		}
	})
	c.step("a node on which no new pod starts is reverted", func(*testing.T) {
		broken := strings.Replace(upstreamSettings, "serializeImagePulls = false", `resolvConf = "/absent"`, 1)
		c.says(c.run("apply", "-f", c.writeSingle(nodes+broken+`upgrade { gate_timeout = "40s" }`)), 6, "w-1", "a new pod starts", "/absent")
		c.must("plan", "-f", with("", ""))
	})
	c.step("the CPU manager starts with other CPUs, and with no policy", func(*testing.T) {
		c.must("apply", "-f", with("serializeImagePulls = false", `reservedSystemCPUs = "1"`))
		c.must("apply", "-f", c.writeSingle(nodes))
		c.becomesHealthy(file)
		if cordoned := c.kubectl("get", "nodes", "-o", "jsonpath={.items[*].spec.unschedulable}"); strings.Contains(cordoned, "true") {
			c.t.Error("a node is still cordoned")
		}
	})
}

// guaranteedCPUs runs a Guaranteed pod with one CPU on the node, and returns the list of CPUs that it may use.
func (c *cluster) guaranteedCPUs(node, image string) string {
	c.kubectl("run", "guaranteed", "--image", image, "--override-type=strategic", "--overrides", `{"spec": {"nodeName": "`+node+`",
		"containers": [{"name": "guaranteed", "resources": {"limits": {"cpu": "1", "memory": "32Mi"}}}]}}`)
	defer c.kubectl("delete", "pod", "guaranteed")
	c.kubectl("wait", "--for=condition=Ready", "pod/guaranteed", "--timeout=90s")
	return strings.TrimSpace(c.exec(node, "sh", "-ec", `pid=$(crictl inspect -o go-template --template '{{.info.pid}}' $(crictl ps -q --name guaranteed))
		grep Cpus_allowed_list /proc/$pid/status | cut -f2`))
}
