//go:build linux

package lab

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// supervisors returns the host processes that run the machine: nspawn and its wrappers. They are found by their
// arguments, so no stored process ID can go stale. The machine is off if there are none.
func (m instance) supervisors() ([]int, error) {
	want := "--directory=" + m.root()
	return findProcesses(func(pid int) bool {
		raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err != nil || !strings.Contains(string(raw), "systemd-nspawn\x00") {
			return false
		}
		for arg := range strings.SplitSeq(string(raw), "\x00") {
			if arg == want { // nspawn's child looks the same until it becomes init, but has an id of its own in there
				return strings.Contains(statusOf(pid), fmt.Sprintf("\nNSpid:\t%d\n", pid))
			}
		}
		return false
	})
}

// hasProcesses is false only when the machine's last process has ended.
func (m instance) hasProcesses() (bool, error) {
	pids, err := m.cgroup().processes()
	if err == nil && len(pids) == 0 { // it may be about to enter its cgroup
		pids, err = m.supervisors()
	}
	return len(pids) > 0, err
}

// leader is the process id, on the host, of the machine's init; 0 when there is none (yet).
func (m instance) leader() (int, error) {
	keepers, err := m.supervisors()
	if err != nil || len(keepers) == 0 {
		return 0, err
	}
	found, err := findProcesses(func(pid int) bool {
		status := statusOf(pid)
		if !strings.Contains(status, fmt.Sprintf("\nNSpid:\t%d\t1\n", pid)) {
			return false
		}
		return slices.ContainsFunc(keepers, func(keeper int) bool {
			return strings.Contains(status, fmt.Sprintf("\nPPid:\t%d\n", keeper))
		})
	})
	if err != nil || len(found) == 0 {
		return 0, err
	}
	return found[0], nil
}

func statusOf(pid int) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // empty for a process that is gone
	return string(raw)
}

func findProcesses(is func(pid int) bool) ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var found []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && is(pid) {
			found = append(found, pid)
		}
	}
	return found, nil
}

// killLeaves kills the childless descendants of a process, or the process itself if it has none. Parents such as
// nsenter then reap their children and exit. Otherwise the machine could wait for zombies that only the host's init can
// reap.
func killLeaves(pid int) error {
	children, err := findProcesses(func(child int) bool {
		return strings.Contains(statusOf(child), fmt.Sprintf("\nPPid:\t%d\n", pid))
	})
	if err != nil {
		return err
	}
	if len(children) == 0 {
		if err := unix.Kill(pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return err
		}
	}
	var faults []error
	for _, child := range children {
		faults = append(faults, killLeaves(child))
	}
	return errors.Join(faults...)
}
