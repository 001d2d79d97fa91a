package facts

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
	"sigs.k8s.io/yaml"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/kernel"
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

// missingPrograms lists what containerd and the kubelet call and Slipway does not bring.
func missingPrograms(m machine.Machine, k kernel.Kernel, ask node.FactsRequest) []string {
	programs := []string{"systemctl", "journalctl", "mount", "umount", "swapoff"}
	if ask.Sync { // a control plane gets the user etcd, and copies etcd's data
		programs = append(programs, "useradd", "groupadd", "cp")
	}
	if k.Modular {
		programs = append(programs, "modprobe")
	}
	return slices.DeleteFunc(programs, func(name string) bool {
		_, err := exec.LookPath(name)
		return err == nil
	})
}

// running lists those of the programs of which a process lives here, in a container or not.
func running(m machine.Machine, programs []string) ([]string, error) {
	if len(programs) == 0 {
		return nil, nil
	}
	names, err := filepath.Glob(m.Path("/proc/[0-9]*/comm"))
	if err != nil {
		return nil, err
	}
	live := map[string]bool{}
	for _, path := range names {
		name, err := os.ReadFile(path)
		if err != nil {
			continue // the process has ended since
		}
		live[strings.TrimSpace(string(name))] = true
	}
	return slices.DeleteFunc(slices.Clone(programs), func(name string) bool { return !live[name] }), nil
}

// oldestNft is the oldest nft that the CNI plugin portmap accepts. Source: sigs.k8s.io/knftables.
const oldestNft = "1.0.1"

// findMissingTools lists those of nft and iptables of which the machine has no usable one of its own. It looks in the
// PATH that systemd gives to containerd.
func findMissingTools(ctx context.Context, m machine.Machine, inv *inventory.Inventory) (missing []string) {
	for _, tool := range []string{"nft", "iptables"} {
		usable := slices.ContainsFunc([]string{"/usr/local/sbin", layout.Programs, "/usr/sbin", "/usr/bin", "/sbin", "/bin"},
			func(dir string) bool {
				path := dir + "/" + tool
				if _, err := os.Stat(m.Path(path)); err != nil || inv.Entry(node.KindFile.ID(path)) != nil {
					return false
				}
				return tool != "nft" || !isOldNft(ctx, m.Path(path))
			})
		if !usable {
			missing = append(missing, tool)
		}
	}
	return missing
}

// isOldNft reports whether the program says that it is older than [oldestNft].
func isOldNft(ctx context.Context, path string) bool {
	said, err := machine.Output(ctx, nil, path, "--version") // nftables v1.0.6 (Lester Gooch #5)
	if err != nil {
		return false
	}
	v, err := version.ParseGeneric(strings.TrimPrefix(said, "nftables "))
	return err == nil && v.LessThan(version.MustParseGeneric(oldestNft))
}

// unitDirs are where systemd looks for drop-ins, what the owner wrote first.
var unitDirs = [...]string{"/etc/systemd/system", "/run/systemd/system", "/usr/local/lib/systemd/system",
	"/usr/lib/systemd/system", "/lib/systemd/system"}

// overrides returns the names of the drop-ins that replace the unit's ExecStart, such as the one in kubeadm's package.
// One that Slipway has masked still counts.
func overrides(m machine.Machine, unit string) []string {
	var out []string
	for _, dir := range unitDirs {
		found, err := filepath.Glob(m.Path(dir, unit+".d", "*.conf"))
		if err != nil {
			continue // no pattern here is malformed
		}
		for _, path := range found {
			text, err := os.ReadFile(path)
			if err == nil && overriding(text) && !slices.Contains(out, filepath.Base(path)) {
				out = append(out, filepath.Base(path))
			}
		}
	}
	slices.Sort(out)
	return out
}

func overriding(dropIn []byte) bool {
	if bytes.Equal(dropIn, []byte(node.EmptyDropIn)) {
		return true
	}
	lines := bufio.NewScanner(bytes.NewReader(dropIn))
	for lines.Scan() {
		if strings.HasPrefix(strings.TrimSpace(lines.Text()), "ExecStart=") {
			return true
		}
	}
	return false
}

// traces are the files of other clusters and pod networks that Slipway would overwrite, or use by mistake.
var traces = [...]string{
	"/etc/kubernetes/*.conf",
	"/etc/kubernetes/manifests/*",
	"/etc/kubernetes/pki/*",
	"/var/lib/etcd/member",
	"/var/lib/kubelet/config.yaml",
	"/etc/cni/net.d/*.conf", "/etc/cni/net.d/*.conflist", "/etc/cni/net.d/*.json",
}

// leftovers lists what of another cluster is on a machine that is none of ours.
func leftovers(m machine.Machine) []string {
	var out []string
	for _, pattern := range traces {
		found, err := filepath.Glob(m.Path(pattern))
		if err != nil {
			continue // no pattern here is malformed: TestTraces
		}
		for _, path := range found {
			if info, err := os.Lstat(path); err == nil && info.Size() >= 0 {
				rel, err := filepath.Rel(m.Path("/"), path)
				if err == nil {
					out = append(out, "/"+rel)
				}
			}
		}
	}
	// The socket of a containerd that has ended does no harm.
	if conn, err := net.DialTimeout("unix", m.Path(containerd.Socket), time.Second); err == nil {
		_ = conn.Close()
		out = append(out, containerd.Socket)
	}
	slices.Sort(out)
	return out
}

// ListManifests returns the paths of the files that the kubelet reads as static pods, whatever their names end in.
func ListManifests(m machine.Machine) (paths []string, err error) {
	entries, err := os.ReadDir(m.Path(layout.Manifests))
	for _, e := range entries {
		path := layout.Manifests + "/" + e.Name()
		if info, err := os.Stat(m.Path(path)); !strings.HasPrefix(e.Name(), ".") && (err != nil || info.Mode().IsRegular()) {
			paths = append(paths, path)
		}
	}
	return paths, machine.Ignore(fs.ErrNotExist, err)
}

// ReadManifest returns the static pod in a file. It fails if the pod has no container.
func ReadManifest(m machine.Machine, path string) (*corev1.Pod, error) {
	text, err := os.ReadFile(m.Path(path))
	if err != nil {
		return nil, err
	}
	pod := new(corev1.Pod)
	if err = yaml.Unmarshal(text, pod); err == nil && len(pod.Spec.Containers) == 0 {
		err = errors.New("it declares no container")
	}
	return pod, err
}

func listStaticPods(m machine.Machine) (out []node.StaticPodFile, err error) {
	paths, err := ListManifests(m)
	for _, path := range paths {
		file := node.StaticPodFile{Path: path}
		if pod, err := ReadManifest(m, path); err == nil {
			file.Pod = pod.Name
		}
		out = append(out, file)
	}
	return out, err
}

// runtimeDropIns returns [node.Facts.RuntimeDropIns]. It leaves out files that cannot be read, which containerd reports,
// and those larger than any configuration.
func runtimeDropIns(m machine.Machine) (dropIns map[string][]byte) {
	const largest = 256 << 10
	paths, _ := filepath.Glob(m.Path(layout.ContainerdDropIns)) // the pattern is valid
	for _, path := range paths {
		if text, err := os.ReadFile(path); err == nil && len(text) <= largest {
			if dropIns == nil {
				dropIns = map[string][]byte{}
			}
			dropIns[filepath.Join(filepath.Dir(layout.ContainerdDropIns), filepath.Base(path))] = text
		}
	}
	return dropIns
}
