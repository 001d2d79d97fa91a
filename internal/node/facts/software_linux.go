package facts

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// rival is software that cannot share a machine with a node, because it needs the same units, ports or directories.
// Podman, LXC and Incus are not.
type rival struct {
	name, unit string
	socket     string // the unit that starts it on demand, or ""
	uninstall  string // its own commands for that, with PROGRAM for the path of program; "" if it comes in a package
	program    string
}

func rivals() []rival {
	return []rival{
		{name: node.Docker, unit: "docker.service", socket: "docker.socket"},
		{name: node.Docker, unit: "snap.docker.dockerd.service", uninstall: "snap remove docker"},
		{name: node.Containerd, unit: layout.ContainerdService},
		{name: "CRI-O", unit: "crio.service"},
		{name: "k3s", unit: "k3s.service", uninstall: "PROGRAM", program: "k3s-uninstall.sh"},
		{name: "k3s", unit: "k3s-agent.service", uninstall: "PROGRAM", program: "k3s-agent-uninstall.sh"},
		{name: "RKE2", unit: "rke2-server.service", uninstall: "PROGRAM", program: "rke2-uninstall.sh"},
		{name: "RKE2", unit: "rke2-agent.service", uninstall: "PROGRAM", program: "rke2-uninstall.sh"},
		{name: "k0s", unit: "k0scontroller.service", uninstall: "PROGRAM stop; PROGRAM reset", program: "k0s"},
		{name: "k0s", unit: "k0sworker.service", uninstall: "PROGRAM stop; PROGRAM reset", program: "k0s"},
		{name: "MicroK8s", unit: "snap.microk8s.daemon-kubelite.service", uninstall: "snap remove microk8s"},
		{name: "Canonical Kubernetes", unit: "snap.k8s.k8sd.service", uninstall: "snap remove k8s"},
	}
}

// findSoftware lists the rivals that are installed, whether they run or not. It omits those whose unit is masked.
func findSoftware(ctx context.Context, m machine.Machine) (out []node.Software) {
	for _, r := range rivals() {
		unit := findFile(m, unitDirs[:], r.unit)
		if info, err := os.Stat(m.Path(unit)); unit == "" || err != nil || !info.Mode().IsRegular() || info.Size() == 0 {
			continue
		}
		found := node.Software{Name: r.name, Unit: unit, Remove: r.findRemoval(ctx, m, unit)}
		if !slices.ContainsFunc(out, func(s node.Software) bool { return s.Remove == found.Remove }) {
			out = append(out, found)
		}
	}
	return out
}

// findRemoval returns shell commands after which [findSoftware] no longer finds r, whose unit file is at path.
func (r rival) findRemoval(ctx context.Context, m machine.Machine, path string) string {
	program := findFile(m, []string{layout.Programs, "/usr/bin", layout.OptPrograms, "/opt/rke2/bin"}, r.program)
	if r.uninstall != "" && (r.program == "" || program != "") {
		return strings.ReplaceAll(r.uninstall, "PROGRAM", program)
	}
	units := r.unit
	if r.socket != "" && findFile(m, unitDirs[:], r.socket) != "" {
		units = r.socket + " " + r.unit
	}
	if filepath.Dir(path) == layout.Units { // such a unit cannot be masked
		return fmt.Sprintf("systemctl disable --now %s; mv --backup=numbered %s /root/; systemctl mask %s", units, path, r.unit)
	}
	if readOnly, err := needsOptPrograms(m); err == nil && !readOnly {
		if command := findPackageRemoval(ctx, path); command != "" {
			return "systemctl stop " + units + "; " + command
		}
	}
	return "systemctl mask --now " + units
}

var packageName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._+-]*$`)

// findPackageRemoval returns the command that removes the package of the unit file at path, or "" if it is in none.
func findPackageRemoval(ctx context.Context, path string) string {
	for _, manager := range []struct {
		query  []string
		remove string
	}{
		// dpkg may know the file below /lib or below /usr/lib.
		{[]string{"dpkg-query", "--search", "*/lib/systemd/system/" + filepath.Base(path)}, "apt-get remove"},
		{[]string{"rpm", "--query", "--queryformat=%{NAME}:", "--file", path}, "dnf remove"},
		{[]string{"rpm", "--query", "--queryformat=%{NAME}:", "--file", path}, "zypper remove"},
	} {
		if _, err := exec.LookPath(strings.Fields(manager.remove)[0]); err != nil {
			continue
		}
		said, err := machine.Output(ctx, nil, manager.query...)
		if name, _, _ := strings.Cut(said, ":"); err == nil && packageName.MatchString(name) {
			return manager.remove + " -y " + name
		}
	}
	return ""
}

// findFile returns the path of name in the first of dirs that has it, or "".
func findFile(m machine.Machine, dirs []string, name string) string {
	for _, dir := range dirs {
		if name != "" && m.Exists(dir+"/"+name) {
			return dir + "/" + name
		}
	}
	return ""
}
