//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// cgroup holds all that runs in a machine. With cgroup v1 it is a folder in every hierarchy, and with v2 a scope of
// systemd's.
type cgroup struct {
	machine string // its name
	parents cgroupParents
	scope   string
	memory  int64   // limit in bytes; 0 for none
	cpus    float64 // limit in processors; 0 for none
}

func (m instance) cgroup() cgroup {
	return cgroup{machine: m.Name, parents: m.lab.state.Parents, scope: m.label() + ".scope", memory: m.Memory, cpus: m.CPUs}
}

// own are the machine's folders in the v1 hierarchies.
func (c cgroup) own() []string {
	var dirs []string
	for _, parent := range c.parents {
		dirs = append(dirs, filepath.Join(parent, c.machine))
	}
	return dirs
}

// scopeFolder is the cgroup v2 folder of the machine's scope, "" when there is none.
func (c cgroup) scopeFolder() (string, error) {
	if len(c.parents) > 0 {
		return "", nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", "show", "--property=ControlGroup", "--value", c.scope).Output()
	if err != nil {
		return "", fmt.Errorf("ask systemd for %s: %w", c.scope, err)
	}
	group := strings.TrimSpace(string(out))
	if group == "" || group == "/" {
		return "", nil
	}
	return filepath.Join(cgroupRoot, group), nil
}

// folders are all cgroups of the machine that exist, in every hierarchy, parents first.
func (c cgroup) folders() ([]string, error) {
	roots := c.own()
	if len(roots) == 0 {
		dir, err := c.scopeFolder()
		if err != nil || dir == "" {
			return nil, err
		}
		roots = []string{dir}
	}
	var all []string
	for _, root := range roots {
		err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if errors.Is(err, fs.ErrNotExist) {
				return nil // went away while we looked
			}
			if err == nil && d.IsDir() {
				all = append(all, path)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// processes are the ids of all that runs in the machine, nspawn included.
func (c cgroup) processes() ([]int, error) {
	folders, err := c.folders()
	if err != nil {
		return nil, err
	}
	seen := map[int]bool{}
	var pids []int
	for _, dir := range folders {
		raw, err := os.ReadFile(filepath.Join(dir, "cgroup.procs"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENODEV) || errors.Is(err, unix.EOPNOTSUPP) {
			continue // removed meanwhile, or a threaded cgroup, whose parent lists its processes
		}
		if err != nil {
			return nil, err
		}
		for field := range strings.FieldsSeq(string(raw)) {
			pid, err := strconv.Atoi(field)
			if err == nil && pid > 0 && !seen[pid] {
				seen[pid] = true
				pids = append(pids, pid)
			}
		}
	}
	return pids, nil
}

// remove removes the machine's v1 folders, the deepest first. The kernel keeps a cgroup busy
// for a moment after its last process.
func (c cgroup) remove() error {
	deadline := time.Now().Add(5 * time.Second)
	for {
		folders, err := c.folders()
		if err != nil || len(c.own()) == 0 || len(folders) == 0 {
			return err
		}
		var last error
		for i := len(folders) - 1; i >= 0; i-- {
			if err := unix.Rmdir(folders[i]); err != nil && !errors.Is(err, unix.ENOENT) {
				last = fmt.Errorf("remove cgroup %s: %w", folders[i], err)
			}
		}
		if last == nil {
			return nil
		}
		if time.Now().After(deadline) {
			return last
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// ensure makes the machine's v1 folders; idempotent.
func (c cgroup) ensure() error {
	for mount, parent := range c.parents {
		own := filepath.Join(parent, c.machine)
		if err := makeFolder(own, 0o755); err != nil {
			return err
		}
		if _, err := os.Stat(filepath.Join(own, "cpuset.cpus")); err == nil {
			if err := fillCpuset(mount, own); err != nil {
				return err
			}
		}
		if c.memory > 0 {
			if err := limit(own, "memory.limit_in_bytes", c.memory); err != nil {
				return err
			}
		}
		if c.cpus > 0 {
			if err := errors.Join(limit(own, "cpu.cfs_period_us", cpuPeriod.Microseconds()),
				limit(own, "cpu.cfs_quota_us", c.cpuQuota().Microseconds())); err != nil {
				return err
			}
		}
	}
	return nil
}

// limit sets a limit of a cgroup, if its hierarchy is the one that knows it.
func limit(dir, name string, value int64) error {
	path := filepath.Join(dir, name)
	if _, err := os.Stat(path); err != nil {
		return nil
	}
	if err := os.WriteFile(path, []byte(strconv.FormatInt(value, 10)), 0o644); err != nil {
		return fmt.Errorf("limit a lab machine: %w", err)
	}
	return nil
}

// cpuPeriod is how often a machine gets its share of the processors: so often that its clients see a slow machine, not
// one that stops.
const cpuPeriod = 20 * time.Millisecond

func (c cgroup) cpuQuota() time.Duration { return time.Duration(c.cpus * float64(cpuPeriod)) }

// fillCpuset copies cpus and mems from parent to child, from the hierarchy's root down to dir: new
// v1 cpusets are empty, and an empty one takes no process.
func fillCpuset(root, dir string) error {
	if dir == root {
		return nil
	}
	parent := filepath.Dir(dir)
	if err := fillCpuset(root, parent); err != nil {
		return err
	}
	for _, file := range []string{"cpuset.cpus", "cpuset.mems"} {
		have, err := os.ReadFile(filepath.Join(dir, file))
		if err != nil {
			return err
		}
		if strings.TrimSpace(string(have)) != "" {
			continue
		}
		from, err := os.ReadFile(filepath.Join(parent, file))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, file), from, 0o644); err != nil {
			return err
		}
	}
	return nil
}

// launchArgs is the command that runs another in the cgroup. With cgroup v1 a shell enters its folders, which
// are handed as its arguments up to "--"; with v2 systemd makes a scope that it then leaves alone.
func (c cgroup) launchArgs(command []string) []string {
	if len(c.parents) == 0 {
		args := []string{"systemd-run", "--quiet", "--scope", "--collect", "--unit=" + c.scope, "--property=Delegate=yes"}
		if c.memory > 0 {
			args = append(args, "--property=MemoryMax="+strconv.FormatInt(c.memory, 10))
		}
		if c.cpus > 0 {
			args = append(args, fmt.Sprintf("--property=CPUQuota=%.0f%%", 100*c.cpus), "--property=CPUQuotaPeriodSec="+cpuPeriod.String())
		}
		return append(append(args, "--"), command...)
	}
	return append(enterArgs(c.own()), command...)
}

// enterArgs is the beginning of a command that first moves itself into cgroups.
func enterArgs(cgroups []string) []string {
	const enter = `while [ "$1" != -- ]; do echo 0 >"$1/cgroup.procs" || exit 125; shift; done; shift; exec "$@"`
	slices.Sort(cgroups)
	return append(append([]string{"/bin/sh", "-c", enter, "sh"}, cgroups...), "--")
}

const cgroupRoot = "/sys/fs/cgroup"

// unified tells hosts with cgroup v2 alone, where systemd gives each machine a scope, from those
// with v1 controllers, where each machine gets a folder in every hierarchy.
func unified() bool {
	var fs unix.Statfs_t
	return unix.Statfs(cgroupRoot, &fs) == nil && fs.Type == unix.CGROUP2_SUPER_MAGIC
}

// cgroupParents are, with cgroup v1, the mount point of each hierarchy and the lab's folder in it. There are none with
// v2.
type cgroupParents map[string]string

// findCgroupParents finds where in each hierarchy the lab's machines belong: below this process's own
// cgroup, whose limits they then share. It is nil with cgroup v2.
func findCgroupParents(lab string) (cgroupParents, error) {
	if unified() {
		if _, err := os.Stat("/run/systemd/system"); err != nil {
			return nil, errors.New("this host has cgroup v2 but is not run by systemd, so no one can delegate a cgroup to a machine")
		}
		return nil, nil
	}
	mounts, err := cgroupMounts()
	if err != nil {
		return nil, err
	}
	own, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	parents := cgroupParents{}
	for mount, path := range memberships(string(own), mounts) {
		parents[mount] = filepath.Join(mount, path, "slipway-lab-"+lab)
	}
	if len(parents) == 0 {
		return nil, fmt.Errorf("no cgroup hierarchies are mounted below %s: a machine's systemd needs them", cgroupRoot)
	}
	return parents, nil
}

// cgroupMounts are the mounted v1 and hybrid hierarchies: mount point to the name by which
// /proc/PID/cgroup knows it, which is "" for the unified one.
func cgroupMounts() (map[string]string, error) {
	raw, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		return nil, err
	}
	mounts := map[string]string{}
	for line := range strings.Lines(string(raw)) {
		fields := strings.Fields(line)
		if len(fields) < 4 || filepath.Dir(fields[1]) != cgroupRoot {
			continue
		}
		switch fields[2] {
		case "cgroup2":
			mounts[fields[1]] = ""
		case "cgroup":
			mounts[fields[1]] = fields[3]
		}
	}
	return mounts, nil
}

// memberships reads a /proc/PID/cgroup: mount point to the process's path in that hierarchy.
func memberships(raw string, mounts map[string]string) map[string]string {
	paths := map[string]string{}
	for line := range strings.Lines(raw) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) != 3 {
			continue
		}
		for mount, options := range mounts {
			v2 := parts[1] == "" && options == ""
			v1 := parts[1] != "" && strings.Contains(","+options+",", ","+parts[1]+",")
			if v1 || v2 {
				paths[mount] = parts[2]
			}
		}
	}
	return paths
}

// entered are the folders of the cgroups that a process of the machine is in.
func (p cgroupParents) entered(pid int) ([]string, error) {
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	if err != nil {
		return nil, err
	}
	if len(p) == 0 {
		_, path, _ := strings.Cut(strings.TrimSpace(string(raw)), "::")
		return []string{filepath.Join(cgroupRoot, path)}, nil
	}
	mounts, err := cgroupMounts()
	if err != nil {
		return nil, err
	}
	var dirs []string
	for mount, path := range memberships(string(raw), mounts) {
		dirs = append(dirs, filepath.Join(mount, path))
	}
	return dirs, nil
}

// remove removes the lab's own folder in each v1 hierarchy.
func (p cgroupParents) remove() error {
	var faults []error
	for _, dir := range p {
		if err := unix.Rmdir(dir); err != nil && !errors.Is(err, unix.ENOENT) {
			faults = append(faults, fmt.Errorf("remove cgroup %s: %w", dir, err))
		}
	}
	return errors.Join(faults...)
}
