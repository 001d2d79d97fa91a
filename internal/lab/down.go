//go:build linux

package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// Down stops all machines and removes everything that the lab created, including its directory. The cached base system
// stays. After a failure, Down can be called again.
func (l *Lab) Down() error { return l.locked(l.down) }

func (l *Lab) down() error {
	faults := []error{bmc{l}.stop()}
	for _, m := range l.instances() {
		if err := m.remove(); err != nil {
			faults = append(faults, fmt.Errorf("remove %s: %w", m.Name, err))
		}
	}
	faults = append(faults, l.bridge().remove(), l.state.Parents.remove())
	if err := errors.Join(faults...); err != nil {
		return fmt.Errorf("lab %s is not wholly down, run it again: %w", l.state.Name, err)
	}
	return l.removeDir()
}

// removeDir removes the lab's directory. The state file goes last, so that a failed removal can be repeated.
func (l *Lab) removeDir() error {
	entries, err := os.ReadDir(l.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() != stateFile && e.Name() != lockFile {
			if err := removeTree(filepath.Join(l.dir, e.Name())); err != nil {
				return err
			}
		}
	}
	return errors.Join(os.Remove(filepath.Join(l.dir, stateFile)), os.RemoveAll(l.dir))
}

// Remove removes the lab in dir, as [Lab.Down] does, including what an interrupted [Up] left. It returns nil if dir
// does not exist, and refuses a directory that holds other files but no lab.
func Remove(dir string) error {
	l, err := Open(dir)
	if err == nil {
		return l.Down()
	}
	if !errors.Is(err, ErrNoLab) {
		return err
	}
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !precedesState(e.Name()) {
			return fmt.Errorf("%s holds %s but no %s, so it is no lab's folder: not removed", dir, e.Name(), stateFile)
		}
	}
	return os.RemoveAll(dir)
}

// remove takes the machine off the host.
func (m instance) remove() error {
	if err := m.powerOff(); err != nil {
		return err
	}
	if err := m.cgroup().remove(); err != nil {
		return err
	}
	if err := m.removeRuntime(); err != nil {
		return err
	}
	return removeTree(m.dir())
}

// RemoveMachines stops and deletes the named machines of the lab in dir. Removing the last machine removes the lab. If
// a name is unknown, nothing is removed.
func RemoveMachines(dir string, names ...string) error {
	l, err := Open(dir)
	if err != nil {
		return err
	}
	return l.locked(func() error {
		if l, err = Open(dir); err != nil { // as it is now that nobody else changes it
			return err
		}
		var machines []instance
		for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
			m, err := l.machine(name)
			if err != nil {
				return err
			}
			machines = append(machines, m)
		}
		if len(machines) == len(l.state.Machines) {
			return l.down()
		}
		var faults []error
		for _, m := range machines {
			if err := m.remove(); err != nil {
				faults = append(faults, fmt.Errorf("remove %s: %w", m.Name, err))
				continue
			}
			l.state.forget(m.Name)
		}
		return errors.Join(append(faults, l.save(), l.writeClientFiles())...)
	})
}
