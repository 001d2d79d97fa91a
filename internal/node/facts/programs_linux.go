package facts

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/kernel"
	"github.com/slipway/slipway/internal/node/machine"
)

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
