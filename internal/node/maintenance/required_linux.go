package maintenance

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/slipway/slipway/internal/node/machine"
)

// findRebootReason returns why the machine needs a reboot, or "" if it does not. A distribution's tool that fails
// counts as a reason: otherwise a patch might never take effect.
func findRebootReason(ctx context.Context, m machine.Machine) string {
	for _, path := range []string{"/run/reboot-required", "/run/reboot-needed"} { // Debian and Ubuntu; SUSE
		if m.Exists(path) {
			return path + " exists"
		}
	}
	if kernel := findNewKernel(m); kernel != "" { // Debian writes its file only if a package of hooks is installed
		return kernel + " was installed after this boot"
	}
	for _, tool := range []struct {
		args []string
		code int    // the exit code for "reboot"
		says string // dnf has the same code for its errors
	}{
		{[]string{"needs-restarting", "-r"}, 1, "Reboot is required"},
		{[]string{"dnf", "needs-restarting", "-r"}, 1, "Reboot is required"},
		{[]string{"zypper", "needs-rebooting"}, 102, ""},
	} {
		// Debian has these programs too, for building other systems.
		if _, err := exec.LookPath(tool.args[0]); err != nil || m.Exists("/etc/debian_version") {
			continue
		}
		said, err := machine.Output(ctx, nil, append([]string{"env", "LC_ALL=C"}, tool.args...)...)
		if err == nil {
			return ""
		}
		if ended, ok := errors.AsType[*exec.ExitError](err); ok && ended.ExitCode() == tool.code &&
			strings.Contains(said, tool.says) {
			return strings.Join(tool.args, " ") + " says so"
		}
		return "the distribution's test has failed: " + err.Error()
	}
	return ""
}

// findNewKernel returns the path of a kernel that was written after the machine has booted, or "". It does not compare
// versions: an update may keep the version, and a newer kernel that the last boot has passed over is no reason.
func findNewKernel(m machine.Machine) string {
	booted, err := strconv.ParseInt(m.Field("/proc/stat", "btime "), 10, 64)
	if err != nil {
		return ""
	}
	paths, _ := filepath.Glob(m.Path("/boot/vmlinuz*")) // the pattern is valid
	for _, path := range paths {
		// Packages keep the modification time of their build.
		if info, err := os.Stat(path); err == nil && info.Sys().(*syscall.Stat_t).Ctim.Sec > booted {
			return "/boot/" + filepath.Base(path)
		}
	}
	return ""
}
