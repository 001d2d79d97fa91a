//go:build linux

package lab

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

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

// killCommand kills all descendants of pid, or pid itself if it has none. pid is nsenter, or the shell that becomes it.
// nsenter must stay to reap its child. Otherwise the machine could wait for a zombie that only the host's init can reap.
func killCommand(pid int) error {
	descendants, err := suspendTree(pid)
	for _, d := range descendants {
		err = errors.Join(err, sendSignal(d, unix.SIGKILL))
	}
	if len(descendants) > 0 {
		return errors.Join(err, sendSignal(pid, unix.SIGCONT))
	}
	return errors.Join(err, sendSignal(pid, unix.SIGKILL))
}

// suspendTree suspends pid and its descendants, and returns the descendants, children before their parents. It suspends
// each process before it lists its children, so none can fork during the search.
func suspendTree(pid int) (descendants []int, err error) {
	if err := suspend(pid); err != nil {
		return nil, err
	}
	children, err := findProcesses(func(child int) bool {
		return strings.Contains(statusOf(child), fmt.Sprintf("\nPPid:\t%d\n", pid))
	})
	for _, child := range children {
		below, failed := suspendTree(child)
		descendants, err = append(descendants, below...), errors.Join(err, failed)
	}
	return append(descendants, children...), err
}

// suspend sends SIGSTOP to pid, and waits until the process has stopped or ended. It gives up after two seconds, because
// a process cannot stop while it waits for a stalled disk.
func suspend(pid int) error {
	if err := sendSignal(pid, unix.SIGSTOP); err != nil {
		return err
	}
	for deadline := time.Now().Add(2 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if _, state, _ := strings.Cut(statusOf(pid), "\nState:\t"); state == "" || state[0] == 'T' || state[0] == 'Z' {
			break
		}
	}
	return nil
}

// sendSignal sends a signal to pid. It is no error if the process has ended.
func sendSignal(pid int, signal unix.Signal) error {
	if err := unix.Kill(pid, signal); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}
