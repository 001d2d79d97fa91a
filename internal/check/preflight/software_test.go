package preflight

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/node"
)

func TestRemediesNameTheDistributionsPackages(t *testing.T) {
	for _, c := range []struct {
		distributions string
		facts         node.Facts
		remedy        string // "" for no problem
		warning       bool
	}{
		{"rocky rhel", node.Facts{Security: node.SecurityModules{SELinux: true, Enforcing: true}}, "dnf install container-selinux", false},
		{"fedora", node.Facts{Security: node.SecurityModules{SELinux: true}}, "dnf install container-selinux", true},
		{"debian", node.Facts{Security: node.SecurityModules{SELinux: true, Enforcing: true}}, "Debian 13 or later", false},
		{"debian", node.Facts{Security: node.SecurityModules{SELinux: true, Enforcing: true, RuntimeDomain: "dockerd_t"}}, "", false},
		{"debian", node.Facts{Security: node.SecurityModules{MissingTools: []string{"semodule"}}}, "apt-get install policycoreutils", false},
		{"ubuntu debian", node.Facts{Security: node.SecurityModules{NoAppArmorParser: true}}, "apt-get install apparmor", true},
		{"ubuntu debian", node.Facts{Missing: []string{"vxlan"}}, "apt-get install linux-modules-extra-$(uname -r)", false},
		{"rocky rhel", node.Facts{Missing: []string{"br_netfilter"}}, "kernel-modules-extra-$(uname -r)", false},
		{"rocky rhel", node.Facts{Missing: []string{"cgroup controller memory"}}, "standard kernel", false},
		{"rocky rhel", node.Facts{CloudSetup: true}, "systemctl disable --now nm-cloud-setup", true},
	} {
		machines := fit(cluster())[:1]
		f := &machines[0].Facts
		f.Distributions, f.Security, f.Missing, f.CloudSetup = strings.Fields(c.distributions), c.facts.Security, c.facts.Missing, c.facts.CloudSetup
		found := Check(cluster(), ours, machines)
		if c.remedy == "" && len(found) == 0 {
			continue
		}
		if c.remedy == "" || len(found) != 1 || !strings.Contains(found[0].Remedy, c.remedy) || found[0].Warning != c.warning {
			t.Errorf("%s: found %+v, want the remedy %q, warning %t", c.distributions, found, c.remedy, c.warning)
		}
	}
}
