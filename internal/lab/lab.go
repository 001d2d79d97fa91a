//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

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
	On           bool   `json:"on"`
	Disconnected bool   `json:"cut,omitempty"`    // the network link is down
	PID          int    `json:"pid,omitempty"`    // host process ID of the machine's init
	Bridge       string `json:"bridge,omitempty"` // name of the lab's bridge
	Veth         string `json:"veth,omitempty"`   // name of the host's end of the veth pair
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
			if s.Disconnected, err = m.network().isCut(); err != nil {
				return nil, err
			}
		}
		all = append(all, s)
	}
	return all, nil
}
