//go:build torture

package test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

// TestNewAddresses moves a whole cluster to another subnet, then single machines, and reinstalls two of them.
func TestNewAddresses(t *testing.T) {
	const oldNet, newNet = "10.191.1", "10.191.0"
	machines := []string{"cp-1", "cp-2", "cp-3", "w-1"}
	c := newCluster(t, "newaddr", newNet, "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")
	nodes := "load_balancer \"vip\" {}\n" + nodeBlock("w-1", "worker", "21")
	for _, name := range machines[:3] {
		nodes += nodeBlock(name, "control-plane", lastOctet(name))
	}
	// The cluster begins outside the lab's subnet, because the lab can reinstall machines only inside of it.
	c.onHost("ip", "address", "add", oldNet+".1/24", "dev", "lab-newaddr")
	c.net = oldNet
	for _, name := range machines {
		c.readdress(name, c.at(name))
		c.replaceIn(c.knownHosts(), newNet+"."+lastOctet(name), c.at(name))
	}
	file := c.write(nodes)
	c.must("apply")
	c.copyImage("slipway.local/loadbalancer:"+c.imageTag("loadbalancer"), "cp-1", "w-1")
	c.startClaim("data", "w-1")
	c.awaitClaim("data", "w-1")

	c.step("the whole cluster", func(t *testing.T) {
		w := c.startWriter(50 * time.Millisecond)
		for range 25 {
			w.await()
		}
		c.net = newNet
		for _, name := range machines {
			c.readdress(name, c.at(name))
		}
		w.stop()
		c.write(nodes)
		c.killedAt(`cp-. +fence +done`, "apply")
		t.Log(c.want(0, "apply", "--timeout", "2m"))
		c.hasMoved(w, "cp-1", "cp-2", "cp-3", "w-1")
		c.isOf(file, 1, 2, 3)
		if !c.claimHasFile("data", "w-1") {
			t.Error("the volume has lost its file")
		}
		if aside := c.exec("cp-2", "sh", "-c", "ls -d /var/lib/etcd/removed-*"); aside == "" {
			t.Error("etcd's former data is gone")
		}
	})
	c.step("reinstalled", func(t *testing.T) {
		w := c.startWriter(50 * time.Millisecond)
		w.await()
		known, err := os.ReadFile(c.knownHosts())
		if err != nil {
			t.Fatal(err)
		}
		c.lab("down", "cp-3", "w-1")
		c.labUp("cp-3=13", "w-1=21")
		if err := os.WriteFile(c.knownHosts(), known, 0o600); err != nil { // the lab has written the new keys
			t.Fatal(err)
		}
		remedies := regexp.MustCompile(`ssh-keygen -f \S+ -R [^\s)]+`).FindAllString(strings.Join(strings.Fields(c.want(4, "apply")), " "), -1)
		for _, remedy := range remedies {
			c.onHost("sh", "-c", remedy)
		}
		c.must("node", "scan", "--yes")
		c.says(c.run("apply"), 0, "w-1: these claims have lost their data", "default/data")
		for _, name := range []string{"cp-3", "w-1"} {
			boot := strings.TrimSpace(c.exec(name, "cat", "/proc/sys/kernel/random/boot_id"))
			if got := c.kubectl("get", "node", name, "-o", "jsonpath={.status.nodeInfo.bootID}"); strings.TrimSpace(got) != boot {
				t.Errorf("apply has ended, and the Node %s reports the boot %s, not %s", name, got, boot)
			}
		}
		w.stop()
		w.check()
		c.isOf(file, 1, 2, 3)
	})
	c.step("one control plane of three", func(t *testing.T) {
		w := c.startWriter(50 * time.Millisecond)
		w.await()
		member := func() string {
			return regexp.MustCompile(`\w+, started, cp-2`).FindString(c.members("cp-1"))
		}
		before := member()
		c.readdress("cp-2", newNet+".32")
		c.replaceIn(file, newNet+".12", newNet+".32")
		t.Log(c.want(0, "apply"))
		w.await()
		w.stop()
		w.check()
		if after := member(); before == "" || after != before || !strings.Contains(c.members("cp-1"), newNet+".32:2380") {
			t.Errorf("the member was %q, and the members are\n%s", before, c.members("cp-1"))
		}
		c.isOf(file, 1, 2, 3)
	})
}

// TestNewAddressesOfSingleNodes moves the worker and then the only control plane of a cluster without an endpoint.
func TestNewAddressesOfSingleNodes(t *testing.T) {
	c := newCluster(t, "newaddr1", "10.192.0", "cp-1=31", "w-1=41")
	file := c.writeSingle(nodeBlock("cp-1", "control-plane", "31") + nodeBlock("w-1", "worker", "41"))
	c.must("apply")

	c.step("a worker", func(t *testing.T) {
		w := c.startWriter(50 * time.Millisecond)
		w.await()
		c.exec("w-1", "ip", "address", "add", c.at("w-1")+"/24", "dev", "eth0")
		c.replaceIn(file, c.net+".41", c.at("w-1"))
		c.says(c.run("apply"), 4, "still has its former address")
		c.readdress("w-1", c.at("w-1"))
		t.Log(c.want(0, "apply"))
		c.hasMoved(w, "w-1")
	})
	c.step("the only control plane", func(t *testing.T) {
		w := c.startWriter(50 * time.Millisecond)
		w.await()
		c.readdress("cp-1", c.at("cp-1"))
		c.replaceIn(file, c.net+".31", c.at("cp-1"))
		t.Log(c.want(0, "apply"))
		c.hasMoved(w, "cp-1", "w-1")
		c.becomesHealthy(file)
	})
}

func (c *cluster) knownHosts() string { return filepath.Join(c.labDir(), "known_hosts") }

// readdress replaces the addresses of a running machine by one. Its gateway is the first address of that subnet.
func (c *cluster) readdress(machine, address string) {
	c.t.Helper()
	gateway := address[:strings.LastIndex(address, ".")] + ".1"
	c.exec(machine, "sh", "-ec", fmt.Sprintf(
		"ip -4 address flush dev eth0; ip address add %s/24 dev eth0; ip route replace default via %s", address, gateway))
}

// hasMoved fails the test unless the Nodes have their usual addresses in c.net, nothing that w has written is lost,
// and nothing is left to do.
func (c *cluster) hasMoved(w *writer, nodes ...string) {
	c.t.Helper()
	w.stop()
	w.check()
	for _, name := range nodes {
		got := c.kubectl("get", "node", name, "-o", `jsonpath={.status.addresses[?(@.type=="InternalIP")].address}`)
		if strings.TrimSpace(got) != c.at(name) {
			c.t.Errorf("the Node %s has the address %s, want %s", name, got, c.at(name))
		}
		// The request goes to the kubelet's new address, and needs its new certificate.
		c.kubectl("get", "--raw", "/api/v1/nodes/"+name+"/proxy/healthz")
	}
	c.want(0, "plan")
}
