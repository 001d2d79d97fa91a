package facts

import (
	"os"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node/machine"
)

// findSwapServices returns the installed services that call swapon themselves, without a swap unit.
func findSwapServices(m machine.Machine) []string {
	known := []string{
		"dphys-swapfile.service", "nvzramconfig.service", "swapspace.service", "systemd-swap.service",
		"zram-config.service", "zram-swap.service", "zramswap.service",
	}
	return slices.DeleteFunc(known, func(unit string) bool { return findFile(m, unitDirs[:], unit) == "" })
}

// HasPrivateRoot reports whether the root mount of systemd's services is not shared, or /run below it, which has the pods'
// network namespaces. See proc_pid_mountinfo(5).
func HasPrivateRoot(m machine.Machine) bool {
	text, _ := os.ReadFile(m.Path("/proc/1/mountinfo")) // without it, nothing is known
	private := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		own, _, _ := strings.Cut(line, " - ")
		if fields := strings.Fields(own); len(fields) > 4 { // the last mount at a path hides the others
			private[fields[4]] = !strings.Contains(own, " shared:")
		}
	}
	return private["/"] || private["/run"]
}
