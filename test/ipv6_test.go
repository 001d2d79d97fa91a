//go:build torture

package test

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// TestIPv6Only takes a cluster whose machines have no IPv4 through an upgrade, a failover and a restore.
func TestIPv6Only(t *testing.T) {
	all := []string{"cp-1", "cp-2", "cp-3", "w-1", "w-2"}
	c := newClusterWith(t, []string{"--ipv6-only"}, "six", "10.161.0", highlyAvailableMachines()...)
	before, endpoint := c.inventory("cp-1"), c.address6("100")
	var file string
	write := func(version string) {
		t.Setenv("KUBERNETES", version)
		body := labAddress.ReplaceAllString(highlyAvailable(), `"`+c.prefix6()+`NET.$1"`)
		file = c.writeFile(`endpoint = "[`+endpoint+`]:6443"`, body+"firewall { restrict = true }\n")
	}
	c.step("apply", func(t *testing.T) {
		write(previousVersion)
		c.comesUp(file, all)
		if got := c.exec("cp-1", "ip", "-4", "-o", "address", "show", "scope", "global"); got != "" {
			t.Errorf("the machine has IPv4: %s", got)
		}
	})
	c.step("upgrade", func(t *testing.T) {
		write(defaultVersion)
		c.comesUp(file, all)
		if got := c.exec("cp-1", "crictl", "images"); strings.Contains(got, previousVersion) {
			t.Errorf("old images are left:\n%s", got)
		}
	})
	c.part("doctor", func(*testing.T) { c.doctorFindsNothing() })
	c.part("policies", func(*testing.T) { c.policiesAreEnforced("cp-1", "cp-2") })
	c.runUpstreamTests(file)
	c.part("failover", func(t *testing.T) {
		var holders []string
		for _, m := range all {
			if strings.Contains(c.exec(m, "ip", "-o", "address"), " "+endpoint+"/") {
				holders = append(holders, m)
			}
		}
		if len(holders) != 1 {
			t.Fatalf("%q have the endpoint", holders)
		}
		c.lab("kill", holders[0])
		c.answersAgain(c.freshly(), "the power cut of "+holders[0])
		c.lab("start", holders[0])
		c.becomesHealthy(file)
	})
	c.part("restore", func(t *testing.T) {
		path, identity := c.archive(file)
		c.must("backup", "verify", path, "--identity", identity, "--ca-hash", c.caHash("cp-1"), "--bundle", c.bundle())
		c.kubectl("create", "configmap", "too-late")
		c.must("backup", "restore", "-f", file, path, "--identity", identity, "--yes")
		if got := c.kubectl("get", "configmaps"); strings.Contains(got, "too-late") {
			t.Errorf("the restore has kept a later write:\n%s", got)
		}
		c.becomesHealthy(file)
	})
	c.part("a drill", func(t *testing.T) {
		if r := c.drill(-1, "partition", "-f", file, "--accept", "drill="+c.name, "--for", "15s"); r.Failure != "" {
			t.Error(r.Failure)
		}
	})
	c.part("destroy", func(t *testing.T) {
		c.must("destroy", "-f", file, "--yes", "--purge")
		c.exec("cp-1", "sh", "-c", "rm -r /var/lib/etcd/removed-*") // the data from before the restore stays
		if after := c.inventory("cp-1"); after != before {
			t.Error(diff(before, after))
		}
	})
}

// labAddress matches an address in the result of [nodeBlock].
var labAddress = regexp.MustCompile(`"NET\.(\d+)"`)

// prefix6 returns the text that turns an IPv4 address of the lab into its IPv6 counterpart.
func (c *cluster) prefix6() string {
	subnet := netip.MustParseAddr(c.net + ".0").As4()
	return fmt.Sprintf("fd00:%x:%x::", subnet[:2], subnet[2:])
}

// address6 returns the IPv6 counterpart of the lab's address with that last byte.
func (c *cluster) address6(last string) string {
	return netip.MustParseAddr(c.prefix6() + c.net + "." + last).String()
}

// runUpstreamTests runs the end-to-end tests of Kubernetes that the variable FOCUS selects. It does nothing without it.
func (c *cluster) runUpstreamTests(file string) {
	if os.Getenv("FOCUS") == "" {
		return
	}
	c.part("upstream's tests", func(t *testing.T) {
		cmd := exec.CommandContext(t.Context(), "make", "-C", c.root, "conformance", "KUBECONFIG="+c.kubeconfig(), "FILE="+file)
		cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
		if err := cmd.Run(); err != nil {
			t.Error(err)
		}
	})
}
