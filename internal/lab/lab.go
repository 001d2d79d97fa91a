//go:build linux

package lab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/gofrs/flock"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/format"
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
		return nil, fmt.Errorf("%s: %w; `slipway lab up` makes one", dir, ErrNoLab)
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

// instance is a declared machine with the names of all that belongs to it on the host.
type instance struct {
	Machine
	lab    *Lab
	number int // of its cable
}

func (l *Lab) instance(i int) instance {
	return instance{Machine: l.state.Machines[i], lab: l, number: l.state.number(i)}
}

func (m instance) dir() string     { return filepath.Join(m.lab.dir, "machines", m.Name) }
func (m instance) base() string    { return m.lab.state.Bases[m.kind().name] }
func (m instance) root() string    { return filepath.Join(m.dir(), "root") }
func (m instance) upper() string   { return filepath.Join(drive{m}.path(), "upper") } // the machine's own layer
func (m instance) work() string    { return filepath.Join(drive{m}.path(), "work") }  // overlayfs needs it
func (m instance) hostKey() string { return filepath.Join(m.dir(), "ssh_host_ed25519_key") }
func (m instance) console() string { return filepath.Join(m.dir(), "console.log") }

// switchedOn exists from power on to power off, and tells a reboot from a machine killed meanwhile.
func (m instance) switchedOn() string { return filepath.Join(m.dir(), "on") }

// label is unique on the host, as nspawn wants machine names and systemd wants scopes.
func (m instance) label() string { return "lab-" + m.lab.state.Name + "-" + m.Name }

// varDisk is the machine's /var, if its kind has that as a mount of its own.
func (m instance) varDisk() string { return filepath.Join(drive{m}.path(), "disks", "var") }

// disks are the folders that bypass the root's overlay, on which containerd could not lay its own.
func (m instance) disks() map[string]string {
	if m.kind().xfs {
		return map[string]string{m.varDisk(): "/var"}
	}
	return map[string]string{
		filepath.Join(drive{m}.path(), "disks", "containerd"): "/var/lib/containerd",
		filepath.Join(drive{m}.path(), "disks", "kubelet"):    "/var/lib/kubelet",
		filepath.Join(drive{m}.path(), "disks", "etcd"):       "/var/lib/etcd",
	}
}

// Command returns a command, not yet started, that runs a program as root in the named machine, in "/" and with a clean
// environment. It uses nsenter, so it also works while the machine is disconnected.
func (l *Lab) Command(ctx context.Context, name string, args ...string) (*exec.Cmd, error) {
	if err := requireRoot(); err != nil {
		return nil, err
	}
	m, err := l.machine(name)
	if err != nil {
		return nil, err
	}
	return m.command(ctx, args...)
}

// Exec runs a program in the named machine, as with [Lab.Command], and returns its standard output. If the program
// fails, the error includes the end of its standard error.
func (l *Lab) Exec(ctx context.Context, name string, args ...string) ([]byte, error) {
	cmd, err := l.Command(ctx, name, args...)
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %s: %w: %s", name, strings.Join(args, " "), err, tail(stderr.Bytes(), 1024))
	}
	return out, err
}

// command enters the namespaces and cgroups of the machine's init.
func (m instance) command(ctx context.Context, args ...string) (*exec.Cmd, error) {
	if len(args) == 0 {
		return nil, fmt.Errorf("run in %s: no command", m.Name)
	}
	if err := requireTools(toolNsenter); err != nil {
		return nil, err
	}
	leader, err := m.leader()
	if err != nil {
		return nil, err
	}
	if leader == 0 {
		return nil, fmt.Errorf("run in %s: the machine is off", m.Name)
	}
	cgroups, err := m.lab.state.Parents.entered(leader)
	if err != nil {
		return nil, err
	}
	argv := append(enterArgs(cgroups),
		"nsenter", "--target="+strconv.Itoa(leader), "--mount", "--uts", "--ipc", "--net", "--pid", "--cgroup",
		"--root", "--wd", "--") // the working directory of init, which is /
	cmd := exec.CommandContext(ctx, argv[0], append(argv[1:], args...)...)
	cmd.Env = []string{"PATH=" + searchPath, "HOME=/root", "USER=root", "LANG=C.UTF-8"}
	if term, set := os.LookupEnv("TERM"); set {
		cmd.Env = append(cmd.Env, "TERM="+term)
	}
	cmd.Cancel = func() error { return killCommand(cmd.Process.Pid) }
	cmd.WaitDelay = 5 * time.Second // for what the program left in the background with our pipes
	return cmd, nil
}
