package preflight

import (
	"strings"
	"testing"

	"github.com/slipway/slipway/internal/node"
)

func TestModulesOfLaterKernels(t *testing.T) {
	for _, c := range []struct {
		kernel string
		facts  node.Facts
		remedy string // "" for no problem
	}{
		{"5.15.0-1029-raspi", node.Facts{Missing: []string{"vxlan"}}, "linux-modules-extra-$(uname -r) linux-modules-extra-raspi`"},
		{"6.8.0-57-generic", node.Facts{Missing: []string{"vxlan"}}, "linux-modules-extra-$(uname -r) linux-image-generic`"},
		{"6.8.0-1044-aws", node.Facts{NextKernel: "6.8.0-1045-aws", NextMissing: []string{"ip_vs", "vxlan"}},
			"linux-modules-extra-6.8.0-1045-aws linux-modules-extra-aws`"},
		{"6.8.0-1044-aws", node.Facts{NextKernel: "6.8.0-1045-aws", NextMissing: []string{"ip_vs"}}, ""},
	} {
		machines := fit(cluster())[:1]
		f := &machines[0].Facts
		f.Distributions, f.Kernel = []string{"ubuntu"}, c.kernel
		f.Missing, f.NextKernel, f.NextMissing = c.facts.Missing, c.facts.NextKernel, c.facts.NextMissing
		wantProblem(t, c.kernel, Check(cluster(), ours, machines), c.remedy, c.facts.Missing == nil)
	}
}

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
