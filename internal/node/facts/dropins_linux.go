package facts

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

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
