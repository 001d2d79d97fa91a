package facts

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/machine"
)

func cgroupVersion(m machine.Machine) int {
	var st unix.Statfs_t
	if unix.Statfs(m.Path("/sys/fs/cgroup"), &st) == nil && st.Type == unix.CGROUP2_SUPER_MAGIC {
		return 2
	}
	return 1
}

// missingControllers returns the cgroup controllers that the kubelet needs and the kernel does not offer. It returns none
// if the kernel does not list its controllers. Source: cgroups(7).
func missingControllers(m machine.Machine, version int) []string {
	path := "/sys/fs/cgroup/cgroup.controllers"
	if version == 1 {
		path = "/proc/cgroups"
	}
	text, err := os.ReadFile(m.Path(path))
	if err != nil {
		return nil
	}
	enabled := strings.Fields(string(text))
	if version == 1 {
		enabled = nil
		for line := range strings.Lines(string(text)) { // name, hierarchy, number of cgroups, enabled
			if fields := strings.Fields(line); len(fields) == 4 && fields[3] == "1" {
				enabled = append(enabled, fields[0])
			}
		}
	}
	return slices.DeleteFunc([]string{"cpu", "cpuset", "memory", "pids"}, func(name string) bool { return slices.Contains(enabled, name) })
}
