//go:build linux

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sys/unix"
	"k8s.io/client-go/util/cert"

	"github.com/slipway/slipway/distro/kube/bmc/emulator"
	"github.com/slipway/slipway/internal/base/exit"
)

// bmc is the lab's one management controller: a process that serves Redfish on the bridge's address. Each machine is a
// system of it.
type bmc struct{ lab *Lab }

const bmcPort = 8623

func (b bmc) certificate() string { return filepath.Join(b.lab.dir, "bmc.crt") }
func (b bmc) key() string         { return filepath.Join(b.lab.dir, "bmc.key") }
func (b bmc) password() string    { return filepath.Join(b.lab.dir, "bmc-password") }

// title is the first word of the process's command line. It is found by that, so no stored process id can go stale.
func (b bmc) title() string { return "slipway-bmc:" + b.lab.dir }

func (b bmc) processes() ([]int, error) {
	return findProcesses(func(pid int) bool {
		raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		return err == nil && strings.HasPrefix(string(raw), b.title()+"\x00")
	})
}

// ensure starts Config.BMC unless it runs. The process inherits its socket, so clients need not wait for it.
func (b bmc) ensure() error {
	command := b.lab.state.BMC
	if pids, err := b.processes(); err != nil || len(pids) > 0 || len(command) == 0 {
		return err
	}
	if err := b.ensureSecrets(); err != nil {
		return err
	}
	listener, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(b.lab.bridge().address, bmcPort)))
	if err != nil {
		return err
	}
	defer listener.Close()
	socket, err := listener.File()
	if err != nil {
		return err
	}
	defer socket.Close()
	log, err := os.Create(filepath.Join(b.lab.dir, "bmc.log"))
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := &exec.Cmd{
		Path: command[0], Args: append([]string{b.title()}, command[1:]...), Dir: "/", Env: []string{"PATH=" + searchPath},
		Stdin: socket, Stderr: log, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	return cmd.Process.Release()
}

func (b bmc) ensureSecrets() error {
	if _, err := ensurePassword(b.password()); err != nil {
		return err
	}
	if _, err := os.Stat(b.certificate()); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	certificate, key, err := cert.GenerateSelfSignedCertKey(b.lab.bridge().address.String(), nil, nil)
	if err != nil {
		return err
	}
	if err := writeFile(b.key(), key, 0o600); err != nil {
		return err
	}
	return writeFile(b.certificate(), certificate, 0o644)
}

func (b bmc) stop() error {
	pids, err := b.processes()
	for _, pid := range pids {
		err = errors.Join(err, sendSignal(pid, unix.SIGKILL))
	}
	return err
}

// ServeBMC serves the lab's emulated Redfish BMC on the listening socket that is this process's standard input, until
// ctx ends. It also serves the machines' DNS queries. The command in [Config.BMC] calls it.
func ServeBMC(ctx context.Context, l *Lab) error {
	b := bmc{l}
	password, err := ensurePassword(b.password())
	if err != nil {
		return err
	}
	listener, err := net.FileListener(os.Stdin)
	if err != nil {
		return err
	}
	go func() {
		defer exit.OnPanic()
		// If a nameserver of the host has the port, the machines use that one.
		fmt.Fprintln(os.Stderr, "the resolver has ended:", serveDNS(ctx, netip.AddrPortFrom(l.bridge().primary(l.bridge().address), 53)))
	}()
	server := &http.Server{
		Handler: emulator.BMC{User: "admin", Password: password, Systems: b.systems, Switch: b.power}.Handler(), ReadTimeout: time.Minute,
	}
	defer context.AfterFunc(ctx, func() { server.Close() })()
	return server.ServeTLS(listener, b.certificate(), b.key())
}

// systems reads the lab again each time: machines come and go.
func (b bmc) systems() (all []emulator.System, err error) {
	l, err := Open(b.lab.dir)
	if err != nil {
		return nil, err
	}
	for _, m := range l.instances() {
		s := emulator.System{ID: m.Name}
		if s.On, err = m.hasProcesses(); err != nil {
			return nil, err
		}
		text, _ := os.ReadFile(filepath.Join(m.upper(), "etc", "machine-id")) // missing while the machine is being made
		if id, err := uuid.Parse(strings.TrimSpace(string(text))); err == nil {
			s.UUID = id.String()
		}
		all = append(all, s)
	}
	return all, nil
}

func (b bmc) power(name string, on bool) error {
	l, err := Open(b.lab.dir)
	if err != nil {
		return err
	}
	m, err := l.machine(name)
	if err != nil {
		return err
	}
	if on {
		return l.locked(m.powerOn)
	}
	return l.locked(drive{m}.cutPower)
}
