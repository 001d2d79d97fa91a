//go:build torture

package test

import (
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestDistributions makes a cluster of machines like Ubuntu, like Rocky and minimal, with their firewalls on. It is
// scanned, joined by hand, upgraded, rebooted and destroyed.
func TestDistributions(t *testing.T) {
	declared := []string{"cp-1", "cp-2", "cp-3", "w-1"}
	c := newCluster(t, "distros", "10.141.0",
		"cp-1=11/like-ubuntu", "cp-2=12/like-rocky", "cp-3=13/minimal", "w-1=21/like-ubuntu", "w-2=22/like-rocky")
	var file string
	write := func(version, firewall string) {
		t.Setenv("KUBERNETES", version)
		file = c.write(planes(1, 2, 3) + "firewall {\n" + firewall + "\n}\n")
	}
	rules := func() string {
		return c.exec("cp-1", "ufw", "status") + c.exec("cp-2", "firewall-cmd", "--list-all-policies") +
			c.exec("cp-2", "firewall-cmd", "--permanent", "--list-all-policies")
	}
	c.exec("cp-1", "ufw", "allow", "6443/tcp") // the owner's, which must outlive the cluster
	before := rules()

	c.step("manage = false prints the commands", func(*testing.T) {
		write(previousVersion, "manage = false")
		c.says(c.run("plan", "-f", file), 4, "ufw route prepend allow from 10.244.0.0/16", "--new-policy=slipway-input")
	})
	c.step("apply", func(t *testing.T) {
		write(previousVersion, "restrict = true")
		t.Log(c.must("apply", "-f", file))
		c.becomesHealthy(file)
		c.want(0, "plan", "-f", file)
	})
	c.step("strangers reach only the API", func(*testing.T) { c.isRestricted() })
	c.step("reloads, and a deleted table", func(t *testing.T) {
		c.exec("cp-1", "ufw", "reload")
		c.exec("cp-2", "firewall-cmd", "--reload")
		c.inNetworkOf("cp-3", "nft", "delete table inet slipway-restrict")
		eventually(t, 10*time.Second, "etcd's port to be closed again", func() error { return isClosed(c.at("cp-3") + ":2379") })
		c.becomesHealthy(file)
		c.want(0, "plan", "-f", file)
	})
	c.step("a broken network fails the apply", func(*testing.T) {
		c.inNetworkOf("cp-3", "nft", "add table ip broken; add chain ip broken in { type filter hook input priority 0; };"+
			"add rule ip broken in udp dport 8472 drop")
		c.says(c.run("apply", "-f", file, "--timeout", "10s"), 1, "network does not work", "(VXLAN)")
		c.inNetworkOf("cp-3", "nft", "delete table ip broken")
		c.must("apply", "-f", file)
	})
	c.step("a machine joins by hand, and leaves", func(t *testing.T) {
		c.bring("w-2")
		printed := c.parseJoin(c.must("token", "create", "--print-join-command", "-f", file))
		c.put(printed.token, 0o600, "w-2")
		t.Log(c.by("w-2", 0, "is a node of the cluster", printed.withoutHash()+printed.hash))
		if n := strings.Count(rules(), c.at("w-2")); n < 3 {
			t.Errorf("%d rules admit the machine:\n%s", n, rules())
		}
		c.want(0, "plan", "-f", file)
		c.by("w-2", 0, "", "reset --yes")
	})
	c.step("upgrade", func(t *testing.T) {
		write(defaultVersion, "restrict = true")
		c.must("apply", "-f", file, "--yes")
		if strings.Contains(rules(), c.at("w-2")) {
			t.Errorf("the machine that has left is still admitted:\n%s", rules())
		}
	})
	c.step("reboot", func(*testing.T) {
		c.lab("kill", declared...)
		c.lab("start", declared...)
		eventually(t, 5*time.Minute, "a healthy status", func() error {
			if r := c.run("status", "-f", file); r.code != 0 {
				return fmt.Errorf("exit %d\n%s%s", r.code, r.stdout, r.stderr)
			}
			return nil
		})
		c.isRestricted()
		c.want(0, "plan", "-f", file)
	})
	c.step("destroy", func(t *testing.T) {
		c.must("destroy", "-f", file, "--yes")
		if strings.Contains(rules(), "10.244.0.0") {
			t.Errorf("rules are left:\n%s", rules())
		}
		c.exec("cp-2", "firewall-cmd", "--reload") // empty policies stay until then
		if after := rules(); after != before {
			t.Errorf("the firewalls were\n%s\nand are\n%s", before, after)
		}
		if left := c.inNetworkOf("cp-3", "nft", "list", "tables"); strings.Contains(left, "slipway") {
			t.Errorf("tables are left:\n%s", left)
		}
	})
}

// isRestricted scans cp-3, which has no firewall but Slipway's table, from this host and from a worker. It also sends
// a VXLAN packet, which must not come out of the tunnel.
func (c *cluster) isRestricted() {
	t, address := c.t, c.at("cp-3")
	for port, closed := range map[string]bool{"22": false, "6443": false, "2379": true, "2380": true, "10250": true, "10270": true} {
		if err := isClosed(address + ":" + port); (err == nil) != closed {
			t.Errorf("port %s from outside: closed is %t, want %t", port, err == nil, closed)
		}
	}
	scan := fmt.Sprintf("for p in 2379 2380 10250; do timeout 1 bash -c \": </dev/tcp/%s/$p\" && echo $p; done; true", address)
	if open := strings.TrimSpace(c.exec("w-1", "bash", "-c", scan)); open != "10250" {
		t.Errorf("a worker reaches the ports %q of a control plane, want only the kubelet's", open)
	}

	// The tunnel learns nothing, so the mark of an arrival is a counter for the frame's unusual EtherType.
	c.inNetworkOf("cp-3", "nft", `add table netdev seen; add chain netdev seen in { type filter hook ingress device "flannel.1" priority 0; };`+
		"add rule netdev seen in ether type 0x88b5 counter")
	defer c.inNetworkOf("cp-3", "nft", "delete table netdev seen")
	packet := "\x08\x00\x00\x00\x00\x00\x01\x00" + strings.Repeat("\xff", 6) + "\x02\x00\x00\x00\x00\x01\x88\xb5" + strings.Repeat("x", 46)
	conn, err := net.Dial("udp", address+":8472")
	if err == nil {
		defer conn.Close()
		_, err = conn.Write([]byte(packet))
	}
	if err != nil {
		t.Fatal(err)
	}
	c.putFile("w-1", "packet", packet)
	c.exec("w-1", "bash", "-c", "cat /opt/packet >/dev/udp/"+address+"/8472")
	if counted := c.inNetworkOf("cp-3", "nft", "list table netdev seen"); !strings.Contains(counted, "packets 1 ") {
		t.Errorf("of the packets of a stranger and of a worker, exactly one must arrive:\n%s", counted)
	}
}

// isClosed returns nil if a TCP connection to address gets no answer at all.
func isClosed(address string) error {
	conn, err := net.DialTimeout("tcp", address, time.Second)
	if err == nil {
		return errors.Join(fmt.Errorf("%s is open", address), conn.Close())
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return nil
	}
	return err
}

// inNetworkOf runs a program of this host in the network namespace of a machine, which may lack that program.
func (c *cluster) inNetworkOf(machine string, args ...string) string {
	c.t.Helper()
	out, err := exec.Command("nsenter", append([]string{"--net=" + filepath.Join(c.labDir(), "machines", machine, "netns")}, args...)...).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v: %v\n%s", machine, args, err, out)
	}
	return string(out)
}
