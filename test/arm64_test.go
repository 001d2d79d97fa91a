//go:build lab && emulated

package test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/bundle"
)

// TestARM64Worker adds an arm64 worker to a cluster of amd64 machines, uses it, upgrades it and removes it.
func TestARM64Worker(t *testing.T) {
	c := newCluster(t, "arm", armNet, "cp-1=11", "w-1=21")
	next, nextBundle := c.linkNextBundle(t)
	amd := "load_balancer \"node_local\" {}\n" + nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21")
	mixed := amd + nodeBlock("w-2", "worker", "22")
	writeNext := func(body string) string {
		file := c.writeSingle(body)
		c.output(exec.Command("sed", "-i", "s|"+c.bundle()+"|"+nextBundle+`|; s|"`+kubernetesVersion()+`"|"`+next+`"|`, file))
		return file
	}
	c.step("the memory cgroup is off", func(*testing.T) {
		c.bootARM("cgroup_disable=memory")
		c.says(c.run("plan", "-f", c.writeSingle(mixed)), 4, "w-2: the memory cgroup is off", "cgroup_enable=memory")
	})
	c.must("apply", "-f", c.writeSingle(amd))
	c.bootARM()
	c.step("join", func(t *testing.T) {
		generations := []string{"get", "daemonsets", "-A", "-o", "jsonpath={.items[*].metadata.generation}"}
		before := c.kubectl(generations...)
		c.comesUp(c.writeSingle(mixed), []string{"cp-1", "w-1", "w-2"})
		if after := c.kubectl(generations...); after != before {
			t.Errorf("the new architecture has restarted pods on other nodes: generations were %s, and are %s", before, after)
		}
		if got := c.onARM("echo $(uname -m) $(getconf PAGESIZE) $(nft list tables | grep -c 'ip kube-proxy')"); got != "aarch64 16384 1" {
			t.Errorf("architecture, page size, and tables of kube-proxy: %s", got)
		}
	})
	c.part("policies", func(*testing.T) {
		for _, nodes := range [][2]string{{"w-1", "w-2"}, {"w-2", "cp-1"}} {
			c.policiesAreEnforced(nodes[0], nodes[1])
			c.kubectl("delete", "namespace", "shop")
		}
	})
	c.part("images", func(*testing.T) { c.helloRunsOnBoth() })
	c.part("doctor", func(*testing.T) { c.doctorFindsNothing() })
	c.step("upgrade", func(t *testing.T) {
		file, name := writeNext(mixed), bundle.FileName(next, "arm64")
		c.says(c.run("apply", "-f", file), 1, "w-2: no bundle for arm64", name)
		c.output(exec.Command("go", "run", "-C", c.root, "./test/relabel", "--arch", "arm64",
			"--kubernetes", kubernetesVersion(), "--as", next, "--out", filepath.Join(c.dir, name)))
		c.comesUp(file, []string{"cp-1", "w-1", "w-2"})
		if got := c.kubectl("get", "node", "w-2", "-o", "jsonpath={..kubeletVersion}"); !strings.Contains(got, next) {
			t.Errorf("the kubelet has version %s", got)
		}
	})
	c.step("remove", func(*testing.T) {
		c.comesUp(writeNext(amd), []string{"cp-1", "w-1"})
		c.onARM(`test -z "$(pgrep -x 'kubelet|containerd')"; test ! -e /var/lib/slipway`)
	})
}

// helloRunsOnBoth loads the example application for both architectures under one name, and runs it on w-1 and w-2.
func (c *cluster) helloRunsOnBoth() {
	for _, arch := range []string{"amd64", "arm64"} {
		build := exec.Command(filepath.Join(c.root, "examples", "hello", "image.sh"), filepath.Join(c.dir, arch+".tar"))
		build.Env = append(os.Environ(), "GOARCH="+arch)
		c.output(build)
	}
	c.says(c.run("image", "load", "amd64.tar", "--node", "w-1", "--node", "w-2"), 3, "example.com/hello:1 does not fit w-2")
	c.says(c.run("image", "load", "amd64.tar"), 0, "example.com/hello:1 does not fit w-2")
	c.must("image", "load", "amd64.tar", "arm64.tar")
	c.createInShop(shopPolicies, `{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: hello}, spec: {selector: {matchLabels: {app: hello}},
  template: {metadata: {labels: {app: hello}}, spec: {terminationGracePeriodSeconds: 0, containers: [{name: hello, image: "example.com/hello:1",
    command: [/hello], readinessProbe: {tcpSocket: {port: 8080}, periodSeconds: 2, timeoutSeconds: 10}}]}}}}`)
	c.inShop("wait", "daemonset/hello", "--for=jsonpath={.status.numberReady}=2", "--timeout=3m")
}

// TestARM64Archive lets etcd and an API server on arm64 restore an archive that amd64 has made, and read all its objects.
// Two cores cannot emulate a whole control plane: see docs/manual/arm64.md.
func TestARM64Archive(t *testing.T) {
	c := newCluster(t, "arm", armNet, "cp-1=11")
	c.must("apply", "-f", c.write("load_balancer \"vip\" {}\n"+nodeBlock("cp-1", "control-plane", "11")))
	c.createInShop(shopPolicies)
	identity, recipient := c.key("identity")
	c.must("backup", "create", "--recipients", recipient, "amd64.slipway")
	c.bootARM()
	c.copyToARM(identity, filepath.Join(c.dir, "amd64.slipway"))
	t.Log(c.onARM("./slipway-linux-arm64 backup verify amd64.slipway --identity identity --ca-hash " + c.caHash("cp-1")))
}

// TestARM64ByHand joins an arm64 worker without SSH. A control plane that joins later must update its load balancer.
func TestARM64ByHand(t *testing.T) {
	c := newCluster(t, "arm", armNet, "cp-1=11", "cp-2=12")
	c.bring("cp-1", "cp-2")
	if err := copyFile(c.binary+"-linux-arm64", c.inside("cp-2", "opt/slipway-linux-arm64")); err != nil {
		t.Fatal(err)
	}
	c.exec("cp-1", "sed", "-i", "/endpoint/d; /firewall/d; s/vip/node_local/", "/opt/node.hcl")
	join := c.parseJoin(c.by("cp-1", 0, "slipway join", "init -f node.hcl --bundle slipway.bundle"))
	c.bootARM()
	c.copyToARM()
	c.onARM(fmt.Sprintf("umask 077; echo %s >token; ./slipway-linux-arm64 join %s --ca-hash %s --token-file token",
		join.token, join.endpoint, join.hash))
	c.by("cp-2", 0, "", c.ticket("cp-2")+keyed)
	c.onARM("grep -rF " + c.at("cp-2") + " /etc --include haproxy.cfg")
	c.onARM("./slipway-linux-arm64 reset --yes")
}
