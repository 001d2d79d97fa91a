// Package pods stops static pods on the machine, waits for them, and finds their processes and logs.
package pods

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/machine"
)

// Cgroups returns the root directories of the pods' cgroups, for both cgroup versions and both drivers.
func Cgroups(m machine.Machine) []string {
	var out []string
	for _, pattern := range []string{"/sys/fs/cgroup/kubepods*", "/sys/fs/cgroup/*/kubepods*"} {
		found, err := filepath.Glob(m.Path(pattern))
		if err == nil {
			out = append(out, found...)
		}
	}
	return out
}

// CgroupProcesses returns the sorted PIDs in those pod cgroups whose path contains part. "" matches all. It omits
// zombies.
func CgroupProcesses(m machine.Machine, part string) ([]int, error) {
	return processesIn(m, func(cgroup string) bool { return strings.Contains(cgroup, part) })
}

func processesIn(m machine.Machine, matches func(cgroup string) bool) ([]int, error) {
	var pids []int
	for _, root := range Cgroups(m) {
		err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.Name() != "cgroup.procs" {
				return machine.Ignore(fs.ErrNotExist, err)
			}
			if !matches(path) {
				return nil
			}
			b, err := os.ReadFile(path)
			if err != nil {
				return machine.Ignore(unix.ENODEV, machine.Ignore(unix.EOPNOTSUPP, machine.Ignore(fs.ErrNotExist, err)))
			}
			for _, field := range strings.Fields(string(b)) {
				pid, err := strconv.Atoi(field)
				if err != nil {
					return err
				}
				if pid > 0 && alive(m, pid) { // 0 is a process outside of this pid namespace
					pids = append(pids, pid)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	slices.Sort(pids)
	return slices.Compact(pids), nil
}

func alive(m machine.Machine, pid int) bool {
	state := m.Field("/proc/"+strconv.Itoa(pid)+"/status", "State:")
	return state != "" && !strings.HasPrefix(state, "Z")
}

// pauses are where a pod's pause container has its program: Slipway's, and upstream's.
var pauses = []string{"/usr/local/bin/pause", "/pause"}

// StaticPodProcesses returns the PIDs of the named static pods: those that run a program of that name, and all others
// in the pods' cgroups except the pause container.
func StaticPodProcesses(m machine.Machine, pods []string) ([]int, error) {
	out, err := ProcessesByName(m, pods)
	if err != nil {
		return nil, err
	}
	for _, pod := range pods {
		logs, err := filepath.Glob(m.Path("/var/log/pods/kube-system_" + pod + "-*_*/" + pod)) // NAMESPACE_NAME_UID/CONTAINER
		if err != nil {
			return nil, err
		}
		for _, dir := range logs {
			name := filepath.Dir(dir)
			cgroup := "pod" + name[strings.LastIndex(name, "_")+1:]
			if workloadCgroup.MatchString(cgroup) { // such as etcd-backup-x, with a container named etcd
				continue
			}
			pids, err := CgroupProcesses(m, cgroup)
			if err != nil {
				return nil, err
			}
			for _, pid := range pids {
				if exe, err := os.Readlink(m.Path("/proc", strconv.Itoa(pid), "exe")); err == nil &&
					!slices.Contains(pauses, exe) && !slices.Contains(out, pid) {
					out = append(out, pid)
				}
			}
		}
	}
	return out, nil
}

// workloadCgroup matches the cgroup of a pod from the API, whose UID is a UUID. That of a static pod is a hash.
var workloadCgroup = regexp.MustCompile(`pod[0-9a-f]{8}[-_]`)

// ProcessesByName returns the PIDs of the processes in static pods whose program has one of the names. It leaves out
// workloads, which may run an etcd or an API server of their own.
func ProcessesByName(m machine.Machine, names []string) (out []int, err error) {
	pids, err := processesIn(m, func(cgroup string) bool { return !workloadCgroup.MatchString(cgroup) })
	if err != nil {
		return nil, err
	}
	for _, pid := range pids {
		line, err := os.ReadFile(m.Path("/proc", strconv.Itoa(pid), "cmdline"))
		if err != nil {
			continue // it has ended since
		}
		program, _, _ := strings.Cut(string(line), "\x00")
		if slices.Contains(names, filepath.Base(program)) {
			out = append(out, pid)
		}
	}
	return out, nil
}
