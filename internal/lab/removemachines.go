//go:build linux

package lab

import (
	"errors"
	"fmt"
	"slices"
)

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
