//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
)

// Start powers on the named machines, if they are off, and waits until all have booted. A machine that was off keeps
// its disk and gets new, connected network interfaces.
func (l *Lab) Start(ctx context.Context, sink event.Sink, names ...string) error {
	var machines []instance
	for _, name := range names {
		m, err := l.machine(name)
		if err != nil {
			return err
		}
		machines = append(machines, m)
	}
	for _, m := range machines {
		if err := l.locked(m.powerOn); err != nil {
			return err
		}
	}
	return awaitAll(ctx, machines, event.On(sink, "", "lab"))
}

// Restart powers the named machine on again after it has exited to reboot, unless it was killed meanwhile. The command
// in [Config.Restart] calls it.
func (l *Lab) Restart(name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	return l.locked(func() error {
		if _, err := os.Stat(m.switchedOn()); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return m.powerOn()
	})
}

// Kill simulates a power loss: it kills all processes of the named machine and keeps its disk. A machine with
// [Machine.LoopDisk] also loses unsynced data. It is idempotent.
func (l *Lab) Kill(name string) error {
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	return l.locked(drive{m}.cutPower)
}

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

// removeDir removes the lab's folder, and what says that it is a lab's last.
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
		if e.Name() != lockFile && !strings.HasPrefix(e.Name(), "."+stateFile) { // the state file, half written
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

func (l *Lab) locked(do func() error) error {
	if err := requireRoot(); err != nil {
		return err
	}
	unlock, err := l.lock()
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(filepath.Join(l.dir, stateFile)); err != nil { // taken down while we waited for the lock
		return fmt.Errorf("%s: %w", l.dir, ErrNoLab)
	}
	return do()
}

// MachineStatus is the current power and network state of a lab machine.
type MachineStatus struct {
	Machine
	On     bool   `json:"on"`
	Cut    bool   `json:"cut,omitempty"`    // the network link is down
	PID    int    `json:"pid,omitempty"`    // host process ID of the machine's init
	Bridge string `json:"bridge,omitempty"` // name of the lab's bridge
	Veth   string `json:"veth,omitempty"`   // name of the host's end of the veth pair
}

// List returns the status of each machine, in the order of declaration.
func (l *Lab) List() ([]MachineStatus, error) {
	var all []MachineStatus
	for _, m := range l.instances() {
		pid, err := m.leader()
		if err != nil {
			return nil, err
		}
		s := MachineStatus{Machine: m.Machine, On: pid != 0, PID: pid, Bridge: l.bridge().name, Veth: m.network().veth}
		if s.On {
			if s.Cut, err = m.network().isCut(); err != nil {
				return nil, err
			}
		}
		all = append(all, s)
	}
	return all, nil
}
