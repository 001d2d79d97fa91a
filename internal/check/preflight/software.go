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
	return fmt.Sprintf("apt-get install %s, or dnf install %s", packages[0], packages[1])
}

// software refuses other container software and the files of other clusters, on a machine that is in no cluster.
func (j *judge) software() {
	f := j.machine.Facts
	var names, commands []string
	for _, s := range f.Software {
		if !j.machine.FromKubeadm || s.Name != node.Docker && s.Name != node.Containerd {
			names, commands = append(names, s.Name+" ("+s.Unit+")"), append(commands, s.Remove)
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
		move := "mv --backup=numbered " + quote(file) + " /root/"
		switch {
		case strings.HasPrefix(file, "/run/") && len(f.Software) == 0:
			j.fail("stop the program that listens there: ss -xlp src "+quote(file)+" names it", "another containerd runs: %s", file)
		case strings.HasPrefix(file, "/run/"):
		case path.Dir(file) == layout.PodNetworks && strings.Contains(file, "podman"):
			j.fail("Podman can stay, and works without the file: "+move, "pods would join Podman's network: %s", file)
		case path.Dir(file) == layout.PodNetworks:
			j.fail(move, "pods would join another network: %s", file)
		default:
			j.fail("if that cluster is not needed any more: kubeadm reset, or without kubeadm: "+move,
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
		move := "on the machine: mv --backup=numbered " + quote(file.Path) + " /root/"
		switch {
		case file.Pod == "" || file.Path == own:
		case controlPlane && j.machine.Node.Role == config.ControlPlane, second && (file.Pod == "haproxy" || file.Pod == "keepalived"):
			j.fail(move, "%s declares the static pod %s, and the kubelet may run it instead of %s", file.Path, file.Pod, own)
		case second:
			j.warn(move, "%s and %s declare the same static pod", file.Path, own)
		}
	}
}

// quote returns a path from a machine as one word for a shell.
func quote(path string) string {
	if layout.IsPlainPath(path) {
		return path
	}
	return "'" + strings.ReplaceAll(sanitize.Line(path), "'", `'\''`) + "'"
}
