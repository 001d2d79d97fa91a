//go:build torture

package test

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// faultyNft is the last commit whose images have an nft that crashes at the sets of Debian 13's.
const faultyNft = "6789d7ff"

// TestFail2ban lets Debian 13's fail2ban ban an address on a worker, and a container with Debian 13's nft write a set on
// a control plane with Debian 12. That breaks a cluster of [faultyNft]. An apply repairs it, and all tables live together.
func TestFail2ban(t *testing.T) {
	tree := buildRelease(t, faultyNft, kubernetesVersion())
	c := newCluster(t, "fail2ban", "10.104.1", "cp-1=11", "w-1=21/debian13")
	nodes := nodeBlock("cp-1", "control-plane", "11") + nodeBlock("w-1", "worker", "21")
	c.installFromDebian13("w-1", "fail2ban", "nftables", "python3-systemd")
	c.exec("w-1", "systemctl", "start", "fail2ban")
	binary, root := c.binary, c.root
	c.binary, c.root = filepath.Join(tree, "bin", "slipway"), tree
	c.must("apply", "-f", c.writeSingle(nodes))
	c.binary, c.root = binary, root

	c.kubectl("label", "namespace", "default", "pod-security.kubernetes.io/enforce=privileged") // for host ports
	newerNft := func(commands string) { c.inNetworkOf("cp-1", "chroot", c.inside("w-1", "/"), "nft", commands) }

	const banned = "192.0.2.7"
	c.step("a ban breaks the earlier images", func(t *testing.T) {
		c.exec("w-1", "fail2ban-client", "set", "sshd", "banip", banned)
		newerNft("add table ip other; add set ip other s { type ipv4_addr; }")
		c.kubectl("create", "deployment", "stuck", "--image=slipway.local/pause:v1.0.0")
		c.kubectl("expose", "deployment", "stuck", "--port=80")
		for _, machine := range []string{"cp-1", "w-1"} {
			eventually(t, 2*time.Minute, "kube-proxy's nft to crash on "+machine, func() error {
				log := c.exec(machine, "sh", "-c", "cat /var/log/pods/kube-system_kube-proxy-*/*/*.log")
				if !strings.Contains(log, "segmentation fault") {
					return fmt.Errorf("its log is\n%s", log)
				}
				return nil
			})
		}
	})
	c.step("apply repairs the nodes", func(*testing.T) {
		file := c.writeSingle(nodes)
		c.must("apply", "-f", file)
		c.becomesHealthy(file)
		c.kubectl("rollout", "status", "deployment/stuck", "--timeout=3m")
		c.kubectl("delete", "service", "stuck") // nothing listens behind it, which doctor would report
		c.servesNewPod("w-1")
		c.servesNewPod("cp-1") // its own nft still crashes
		c.want(0, "plan")
	})
	c.step("the machines' own nft reads our tables", func(t *testing.T) {
		c.exec("w-1", "fail2ban-client", "set", "sshd", "banip", "192.0.2.8")
		for _, want := range []string{banned, "192.0.2.8", "table ip kube-proxy", "table ip cni_hostport"} {
			if rules := c.exec("w-1", "nft", "list", "ruleset"); !strings.Contains(rules, want) {
				t.Errorf("w-1 lacks %q:\n%s", want, rules)
			}
		}
		newerNft("delete table ip other")
		c.inNetworkOf("cp-1", "nft", "list ruleset") // this computer's is Debian 12's
		c.doctorFindsNothing()
	})
	c.step("destroy leaves fail2ban's table", func(t *testing.T) {
		c.must("destroy", "--yes")
		if tables := c.exec("w-1", "nft", "list", "tables"); strings.TrimSpace(tables) != "table inet f2b-table" {
			t.Errorf("w-1 has these tables, want only fail2ban's:\n%s", tables)
		}
	})
}

// servesNewPod starts a pod on the node. It must be reached through a new Service and through a host port.
func (c *cluster) servesNewPod(node string) {
	c.t.Helper()
	name := "on-" + node
	pod := c.startIdlePod(name, node, 7007)
	listener, err := inPod(pod, func() (net.Listener, error) { return net.Listen("tcp", ":7") })
	if err != nil {
		c.t.Fatal(err)
	}
	defer listener.Close()
	c.kubectl("expose", "pod", name, "--port=7", "--type=NodePort")
	nodePort := c.kubectl("get", "service", name, "-o=jsonpath={.spec.ports[0].nodePort}")
	for _, port := range []string{"7007", strings.TrimSpace(nodePort)} {
		eventually(c.t, time.Minute, "port "+port+" of "+node, func() error { return reach(c.at(node) + ":" + port) })
	}
}

// installFromDebian13 installs packages on a machine with Debian 13. This computer downloads them.
func (c *cluster) installFromDebian13(machine string, packages ...string) {
	c.t.Helper()
	const dir = "/root/packages"
	if err := os.Mkdir(c.inside(machine, dir), 0o755); err != nil {
		c.t.Fatal(err)
	}
	c.onHost("mmdebstrap", "--variant=extract", "--include="+strings.Join(packages, ","),
		"--extract-hook=cp \"$1\"/var/cache/apt/archives/*.deb "+c.inside(machine, dir), "trixie", "/dev/null")
	c.exec(machine, "sh", "-c", "dpkg --unpack --force-depends --skip-same-version "+dir+"/*.deb")
	c.exec(machine, "dpkg", "--configure", "--pending")
}
