//go:build torture

package test

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// TestKindsOfMachine checks that each kind of lab machine is what the manual says, also after a power cut.
func TestKindsOfMachine(t *testing.T) {
	c := newCluster(t, "kinds", "10.131.0", "ubuntu=11/like-ubuntu", "rocky=12/like-rocky", "minimal=13/minimal")
	checks := map[string][]string{
		"ubuntu": {
			"sudo ufw status | grep 'Status: active'",
			"sudo --version 2>&1 | grep sudo-rs",
			"cloud-init status --wait",
			"networkctl list eth0 | grep configured",
			"grep 'nameserver 127.0.0.53' /etc/resolv.conf",
		},
		"rocky": {
			"sudo firewall-cmd --state",
			"findmnt --target /var/lib/kubelet | grep xfs | grep noexec",
			"findmnt /tmp | grep noexec",
			"sudo sshd -T | grep 'disableforwarding yes'",
			"umask | grep 027",
		},
		"minimal": {"for p in nft iptables ip ps sysctl sudo; do ! PATH=$PATH:/usr/sbin command -v $p || exit 1; done"},
	}
	checkAll := func(t *testing.T) {
		c.lab("check")
		for machine, scripts := range checks {
			for _, script := range append(scripts, "grep trixie /etc/os-release") {
				ssh := exec.Command("ssh", "-F", filepath.Join(c.labDir(), "ssh_config"), "admin@"+machine, script)
				if out, err := ssh.CombinedOutput(); err != nil {
					t.Errorf("%s: %s: %v\n%s", machine, script, err, out)
				}
			}
			c.exec(machine, "systemctl", "is-system-running")
		}
	}
	c.part("at the first boot", checkAll)
	c.exec("rocky", "sync", "--file-system", "/var")
	c.lab("kill", "ubuntu", "rocky", "minimal")
	c.lab("start", "ubuntu", "rocky", "minimal")
	c.part("after a power cut", checkAll)
}
