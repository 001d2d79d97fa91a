package preflight

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// packagesOf returns the commands that install a program which a node needs, or "" if name is no such program.
func packagesOf(name string) string {
	packages, known := map[string][2]string{
		"systemctl": {"systemd", "systemd"}, "journalctl": {"systemd", "systemd"}, "modprobe": {"kmod", "kmod"},
		"mount": {"mount", "util-linux"}, "umount": {"mount", "util-linux"}, "swapoff": {"mount", "util-linux"},
		"cp":      {"coreutils", "coreutils"},
		"useradd": {"passwd", "shadow-utils"}, "groupadd": {"passwd", "shadow-utils"},
	}[name]
	if !known {
		return ""
	}
	return fmt.Sprintf("`apt-get install %s`, or `dnf install %s`", packages[0], packages[1])
}

// software refuses other container software and the files of other clusters, on a machine that is in no cluster.
func (j *judge) software() {
	f := j.machine.Facts
	var names, commands []string
	for _, s := range f.Software {
		if !j.machine.FromKubeadm || s.Name != node.Docker && s.Name != node.Containerd {
			names, commands = append(names, s.Name+" ("+s.Unit+")"), append(commands, sanitize.Line(s.Remove))
		}
	}
	if len(names) > 0 {
		j.fail("use another machine; or, if nothing needs that software, run there as root: "+strings.Join(commands, "; ")+"; reboot",
			"other container software is installed, which would fight with the cluster's: %s", strings.Join(names, ", "))
	}
	if j.machine.FromKubeadm {
		return
	}
	for _, file := range f.Leftovers {
		move := "`mv --backup=numbered " + sanitize.ShellWord(file) + " /root/`"
		switch {
		case strings.HasPrefix(file, "/run/") && len(f.Software) == 0:
			j.fail("stop the program that listens there: `ss -xlp src "+sanitize.ShellWord(file)+"` names it", "another containerd runs: %s", file)
		case strings.HasPrefix(file, "/run/"):
		case path.Dir(file) == layout.PodNetworks && strings.Contains(file, "podman"):
			j.fail("Podman can stay, and works without the file: "+move, "pods would join Podman's network: %s", file)
		case path.Dir(file) == layout.PodNetworks:
			j.fail(move, "pods would join another network: %s", file)
		default:
			j.fail("if that cluster is not needed any more: `kubeadm reset`, or without kubeadm: "+move,
				"left by another cluster: %s", file)
		}
	}
}

// staticPods refuses a second manifest of one of the cluster's static pods, such as a backup copy. The kubelet reads
// every file in its directory, and may run either.
func (j *judge) staticPods() {
	if !j.ours && !j.machine.FromKubeadm {
		return // all are leftovers
	}
	files := j.machine.Facts.StaticPods
	for _, file := range files {
		own := node.StaticPodID(file.Pod).Name()
		second := slices.Contains(files, node.StaticPodFile{Path: own, Pod: file.Pod})
		controlPlane := slices.Contains([]string{"etcd", layout.APIServer, layout.ControllerManager, layout.Scheduler}, file.Pod)
		move := "on the machine: `mv --backup=numbered " + sanitize.ShellWord(file.Path) + " /root/`"
		switch {
		case file.Pod == "" || file.Path == own:
		case controlPlane && j.machine.Node.Role == config.ControlPlane, second && (file.Pod == "haproxy" || file.Pod == "keepalived"):
			j.fail(move, "%s declares the static pod %s, and the kubelet may run it instead of %s", file.Path, file.Pod, own)
		case second:
			j.warn(move, "%s and %s declare the same static pod", file.Path, own)
		}
	}
}

// isLike reports whether the machine's distribution has one of the IDs of os-release, or is derived from one.
func (j *judge) isLike(ids ...string) bool {
	return slices.ContainsFunc(j.machine.Facts.Distributions, func(id string) bool { return slices.Contains(ids, id) })
}

// installCommand returns the command that installs packages on the machine, given their names in Debian and in Red Hat's
// distributions.
func (j *judge) installCommand(debian, redHat string) string {
	switch {
	case j.isLike("debian", "ubuntu"):
		return "`apt-get install " + debian + "`"
	case j.isLike("rhel", "fedora"):
		return "`dnf install " + redHat + "`"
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
			remedy = "`dnf install container-selinux`"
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
			remedy += ", then `systemctl restart containerd`"
		}
		j.warn(remedy, "AppArmor is on, but apparmor_parser is missing: "+
			"containers get no profile, and pods that ask for one do not start")
	}
}

// kernelRemedy says how to get a missing feature for the kernel whose release is that word of a shell command. Some
// distributions pack modules apart from the kernel.
func (j *judge) kernelRemedy(feature, release string) string {
	switch {
	case strings.HasPrefix(feature, "cgroup ") || strings.HasPrefix(feature, "CONFIG_"): // not a module
	case j.isLike("ubuntu"):
		return ubuntuModulesRemedy(j.machine.Facts.Kernel, release)
	case j.isLike("rhel", "fedora"): // dnf upgrades these with the kernel
		return "`dnf install kernel-modules-" + release + " kernel-modules-extra-" + release + "`"
	}
	return "install the distribution's standard kernel and its modules package"
}

// ubuntuModulesRemedy names the package with the modules of one release, and the metapackage that brings those of later
// kernels. The latter depends on the flavour, with which the name of the running kernel ends.
func ubuntuModulesRemedy(running, release string) string {
	install := "`apt-get install linux-modules-extra-" + release
	switch flavour := running[strings.LastIndex(running, "-")+1:]; flavour {
	case "generic":
		return install + " linux-image-generic`; with an HWE kernel, take its linux-image-generic-hwe package as the second"
	case "aws", "azure", "gcp", "gke", "raspi":
		return install + " linux-modules-extra-" + flavour + "`"
	}
	return install + "`, and again for each new kernel, unless its flavour has a metapackage that depends on it"
}

// cloudSetup warns of NetworkManager's tool for clouds, which Red Hat's cloud images enable.
// https://docs.k3s.io/installation/requirements
func (j *judge) cloudSetup() {
	if j.machine.Facts.CloudSetup {
		j.warn("`systemctl disable --now nm-cloud-setup.service nm-cloud-setup.timer && reboot`",
			"nm-cloud-setup is enabled: its routing rules can lead traffic for pods out of the machine")
	}
}
