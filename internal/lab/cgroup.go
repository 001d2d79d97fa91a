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
