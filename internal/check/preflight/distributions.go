package preflight

import (
	"slices"
	"strings"
)

// isLike reports whether the machine's distribution has one of the IDs of os-release, or is derived from one.
func (j *judge) isLike(ids ...string) bool {
	return slices.ContainsFunc(j.machine.Facts.Distributions, func(id string) bool { return slices.Contains(ids, id) })
}

// installCommand returns the command that installs packages on the machine, given their names in Debian and in Red Hat's
// distributions.
func (j *judge) installCommand(debian, redHat string) string {
	switch {
	case j.isLike("debian", "ubuntu"):
		return "apt-get install " + debian
	case j.isLike("rhel", "fedora"):
		return "dnf install " + redHat
	}
	return "install what Debian calls " + debian + ", and Red Hat " + redHat
}

// securityModules reports what SELinux and AppArmor need to confine containers.
func (j *judge) securityModules() {
	s := j.machine.Facts.Security
	if len(s.MissingTools) > 0 {
		j.fail(j.installCommand("policycoreutils selinux-utils", "policycoreutils libselinux-utils"),
			"SELinux is on, and Slipway cannot label files without %s", strings.Join(s.MissingTools, " and "))
	}
	if s.SELinux && s.RuntimeDomain == "" {
		remedy := "install the package container-selinux"
		switch {
		case j.isLike("debian", "ubuntu"):
			remedy = "install selinux-policy-default of Debian 13 or later, and keep its modules container and docker enabled"
		case j.isLike("rhel", "fedora"):
			remedy = "dnf install container-selinux"
		}
		if s.Enforcing {
			j.fail(remedy, "SELinux is enforcing, and its policy has no rules for containers")
		} else {
			j.warn(remedy, "SELinux's policy has no rules for containers: the node stops working if SELinux becomes enforcing")
		}
	}
	if s.NoAppArmorParser {
		remedy := j.installCommand("apparmor", "apparmor-parser")
		if j.ours {
			remedy += " && systemctl restart containerd"
		}
		j.warn(remedy, "AppArmor is on, but apparmor_parser is missing: "+
			"containers get no profile, and pods that ask for one do not start")
	}
}

// kernelRemedy says how to get a missing feature of the kernel. Some distributions pack modules apart from the kernel.
func (j *judge) kernelRemedy(feature string) string {
	switch {
	case strings.HasPrefix(feature, "cgroup ") || strings.HasPrefix(feature, "CONFIG_"): // not a module
	case j.isLike("ubuntu"):
		return "apt-get install linux-modules-extra-$(uname -r)"
	case j.isLike("rhel", "fedora"):
		return "dnf install kernel-modules-$(uname -r) kernel-modules-extra-$(uname -r)"
	}
	return "install the distribution's standard kernel and its modules package"
}

// cloudSetup warns of NetworkManager's tool for clouds, which Red Hat's cloud images enable.
// https://docs.k3s.io/installation/requirements
func (j *judge) cloudSetup() {
	if j.machine.Facts.CloudSetup {
		j.warn("systemctl disable --now nm-cloud-setup.service nm-cloud-setup.timer && reboot",
			"nm-cloud-setup is enabled: its routing rules can lead traffic for pods out of the machine")
	}
}
