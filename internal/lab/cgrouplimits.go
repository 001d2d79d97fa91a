//go:build linux

package lab

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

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
