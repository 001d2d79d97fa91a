package facts

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/slipway/slipway/internal/node/machine"
)

func osName(m machine.Machine) string {
	name := m.Field("/etc/os-release", "PRETTY_NAME=")
	if name == "" {
		name = m.Field("/usr/lib/os-release", "PRETTY_NAME=")
	}
	return strings.Trim(name, `"'`)
}

// systemdAnswers is true also for a degraded systemd: some unit of the owner's has failed.
func systemdAnswers(ctx context.Context, m machine.Machine) bool {
	if m.FirstLine("/proc/1/comm") != "systemd" {
		return false
	}
	said, err := machine.Output(ctx, nil, "systemctl", "is-system-running")
	exit := new(exec.ExitError)
	return err == nil || errors.As(err, &exit) && strings.TrimSpace(said) != "offline" && strings.TrimSpace(said) != ""
}

// container is what systemd-detect-virt --container would say, "" outside of one.
func container(m machine.Machine) string {
	if name := m.FirstLine("/run/systemd/container"); name != "" {
		return name
	}
	environ, _ := os.ReadFile(m.Path("/proc/1/environ"))
	for _, pair := range strings.Split(string(environ), "\x00") {
		if name, ok := strings.CutPrefix(pair, "container="); ok {
			return name
		}
	}
	return ""
}

func memory(m machine.Machine) (int64, error) {
	text := m.Field("/proc/meminfo", "MemTotal:")
	kib, err := strconv.ParseInt(strings.TrimSuffix(text, " kB"), 10, 64)
	if err != nil {
		return 0, fmt.Errorf("MemTotal of /proc/meminfo: %w", err)
	}
	return kib << 10, nil
}

// hasCapability looks into the bounding set, beyond which no service started here can go.
func hasCapability(m machine.Machine, c int) (bool, error) {
	set, err := strconv.ParseUint(m.Field("/proc/self/status", "CapBnd:"), 16, 64)
	if err != nil {
		return false, fmt.Errorf("CapBnd of /proc/self/status: %w", err)
	}
	return set&(1<<c) != 0, nil
}

// initialNetNS tells the machine's first network namespace by what can be set only there.
func initialNetNS(m machine.Machine) bool {
	f, err := os.OpenFile(m.Path("/proc/sys/net/netfilter/nf_conntrack_max"), os.O_WRONLY, 0)
	if err == nil {
		_ = f.Close()
		return true
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	// Not loaded yet. This one is in every kernel, and in the first namespace only.
	_, err = os.Stat(m.Path("/proc/sys/net/core/netdev_max_backlog"))
	return err == nil
}

// hasGlobalProxy reports whether the environment that systemd gives to all services names an HTTPS proxy.
func hasGlobalProxy(ctx context.Context) bool {
	environment, err := machine.Output(ctx, nil, "systemctl", "show-environment")
	return err == nil && strings.Contains("\n"+strings.ToLower(environment), "\nhttps_proxy=")
}
