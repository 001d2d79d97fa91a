//go:build linux

package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/slipway/slipway/internal/base/format"
)

// stateVersion is the only version of a lab's state that this program writes and reads.
const stateVersion = 1

// The files of a lab's folder that outlive all others while it is taken down.
const (
	stateFile = "lab.json"
	lockFile  = "lock"
)

// state is what a lab's folder keeps of it. It is written before anything is made on the host;
// whether a machine runs is never stored but asked of the kernel.
type state struct {
	Version  int               `json:"version"`
	Name     string            `json:"name"`
	Subnet   netip.Prefix      `json:"subnet"`
	NAT      bool              `json:"nat,omitempty"`
	IPv6Only bool              `json:"ipv6Only,omitempty"`
	Bases    map[string]string `json:"bases"` // root of the base system, by kind
	Parents  cgroupParents     `json:"cgroups,omitempty"`
	Restart  []string          `json:"restart,omitempty"` // Config.Restart
	BMC      []string          `json:"bmc,omitempty"`     // Config.BMC
	Machines []Machine         `json:"machines"`

	// Numbers name the machines' cables. While no machine was removed, they are the places in Machines, from 1.
	Numbers map[string]int `json:"numbers,omitempty"`
}

// Lab is a handle to an existing lab. Its methods are safe for concurrent use, also from several processes: those that
// change the host lock the lab's directory.
type Lab struct {
	dir   string
	state state
}

// ErrNoLab means that a directory holds no lab.
var ErrNoLab = errors.New("no lab here")

// Open returns the lab that [Up] created in dir. The error wraps [ErrNoLab] if there is none.
func Open(dir string) (*Lab, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	raw, err := os.ReadFile(filepath.Join(dir, stateFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%s: %w; slipway lab up makes one", dir, ErrNoLab)
	}
	if err != nil {
		return nil, err
	}
	if err := format.Check(raw, "version", stateVersion); err != nil {
		return nil, fmt.Errorf("%s %w: take the lab down with the slipway that made it", filepath.Join(dir, stateFile), err)
	}
	l := &Lab{dir: dir}
	if err := json.Unmarshal(raw, &l.state); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, stateFile), err)
	}
	return l, nil
}

func (l *Lab) save() error {
	raw, err := json.MarshalIndent(l.state, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(filepath.Join(l.dir, stateFile), append(raw, '\n'), 0o644)
}

// lock holds the lab's folder against other processes and goroutines until unlock is called.
func (l *Lab) lock() (unlock func(), err error) {
	lock := flock.New(filepath.Join(l.dir, lockFile))
	if err := lock.Lock(); err != nil {
		return nil, fmt.Errorf("lock lab %s: %w", l.state.Name, err)
	}
	return func() { _ = lock.Close() }, nil
}

// machine returns the named machine.
func (l *Lab) machine(name string) (instance, error) {
	for i, m := range l.state.Machines {
		if m.Name == name {
			return l.instance(i), nil
		}
	}
	return instance{}, fmt.Errorf("lab %s has no machine %q; it has %q", l.state.Name, name, l.state.names())
}

func (l *Lab) instances() []instance {
	all := make([]instance, len(l.state.Machines))
	for i := range all {
		all[i] = l.instance(i)
	}
	return all
}

// Dir returns the absolute path of the lab's directory.
func (l *Lab) Dir() string { return l.dir }

// Machines returns a copy of the configuration of the lab's machines.
func (l *Lab) Machines() []Machine { return append([]Machine(nil), l.state.Machines...) }

// PrivateKeyPath returns the path of the SSH key that logs in as root, admin or ops on every machine.
func (l *Lab) PrivateKeyPath() string { return filepath.Join(l.dir, "id_ed25519") }

// KnownHostsPath returns the path of the known_hosts file with every machine's host key.
func (l *Lab) KnownHostsPath() string { return filepath.Join(l.dir, "known_hosts") }

// SudoPasswordPath returns the path of the file with the sudo password of the user ops.
func (l *Lab) SudoPasswordPath() string { return filepath.Join(l.dir, "ops-password") }
