//go:build linux

package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
)

// nspawnArgs is the command that is the machine.
func (m instance) nspawnArgs() []string {
	args := []string{
		"systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--boot",
		"--directory=" + m.root(), "--machine=" + m.label(), "--hostname=" + m.Name,
		"--network-namespace-path=" + m.network().netns,
		"--capability=all", "--system-call-filter=@default @privileged bpf keyctl",
		"--resolv-conf=off", "--timezone=off", "--link-journal=no", "--console=read-only",
		"--bind=/dev/kmsg",
	}
	if _, err := os.Stat("/lib/modules"); err == nil {
		args = append(args, "--bind-ro=/lib/modules")
	}
	disks := m.disks()
	for _, dir := range sortedKeys(disks) {
		args = append(args, "--bind="+dir+":"+disks[dir])
	}
	if len(m.lab.state.Parents) > 0 {
		// The host has cgroup v1, which systemd accepts since version 256 only with these arguments.
		args = append(args, "systemd.unified_cgroup_hierarchy=0", "SYSTEMD_CGROUP_ENABLE_LEGACY_FORCE=1")
	}
	return args
}

// awaitArgs returns a command line that runs nspawn and acts on its end. After a reboot (exit code 133), it runs the
// lab's restart command. After a shutdown, it sets the link down, because the network namespace would still answer.
func (m instance) awaitArgs(command []string) []string {
	const await = `n=$1; shift; restart=; while [ "$n" -gt 0 ]; do restart="$restart '$1'"; shift; n=$((n-1)); done
"$@"
case $? in
133) eval "exec $restart" ;;
0) ip link set "$0" down ;;
esac
exit`
	restart := append(slices.Clone(m.lab.state.Restart), m.Name)
	args := append([]string{"/bin/sh", "-c", await, m.network().veth, strconv.Itoa(len(restart))}, restart...)
	return append(args, command...)
}

// powerOn starts the machine and does not wait for it; a machine that is on is left as it is.
func (m instance) powerOn() error {
	if err := (drive{m}).finishCut(); err != nil {
		return err
	}
	if pids, err := m.supervisors(); err != nil || len(pids) > 0 {
		return err
	}
	// What was left by a machine that ended by itself, or half way.
	if err := m.powerOff(); err != nil {
		return err
	}
	if err := m.mountRoot(); err != nil {
		return err
	}
	if err := (drive{m}).flush(); err != nil {
		return err
	}
	if err := m.network().plugIn(); err != nil {
		return err
	}
	if err := m.cgroup().ensure(); err != nil {
		return fmt.Errorf("make cgroups of %s: %w", m.Name, err)
	}
	if err := m.launch(); err != nil {
		return fmt.Errorf("start %s: %w", m.Name, err)
	}
	return writeFile(m.switchedOn(), nil, 0o644)
}

func (m instance) launch() error {
	console, err := os.OpenFile(m.console(), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	defer console.Close()
	argv := m.cgroup().launchArgs(m.nspawnArgs())
	if len(m.lab.state.Restart) > 0 {
		argv = m.awaitArgs(argv)
	}
	argv = append(withUsualUmask(), argv...)
	path, err := lookTool(filepath.Base(argv[0]))
	if err != nil {
		return err
	}
	cmd := &exec.Cmd{
		Path: path, Args: argv, Dir: "/", Env: []string{"PATH=" + searchPath},
		Stdout: console, Stderr: console,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // outlives this process and its terminal
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	go func() { // reaps it should it end before this process does
		defer exit.OnPanic()
		_ = cmd.Wait()
	}()
	return nil
}

// powerOff ends the machine at once, as a power loss does, and pulls its cable; idempotent.
func (m instance) powerOff() error {
	if err := os.Remove(m.switchedOn()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	deadline := time.Now().Add(10 * time.Second)
	for {
		pids, err := m.supervisors() // first, so that no one inside sees the others go; and when not in the cgroup yet
		if err != nil {
			return err
		}
		inside, err := m.cgroup().processes()
		if err != nil {
			return err
		}
		scope, err := m.cgroup().scopeFolder()
		if err != nil {
			return err
		}
		pids = append(pids, inside...)
		if len(pids) == 0 && scope == "" {
			// No kernel survives a power loss, so neither do the cgroups that pods had: a kubelet that finds
			// them after the next start looks for each one's container for seconds.
			return errors.Join(m.cgroup().remove(), m.network().unplug())
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("power off %s: processes %v do not die", m.Name, pids)
		}
		for _, pid := range pids {
			if err := sendSignal(pid, unix.SIGKILL); err != nil {
				return fmt.Errorf("power off %s: kill %d: %w", m.Name, pid, err)
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// removeRuntime removes what an nspawn that was killed leaves in /run.
func (m instance) removeRuntime() error {
	var stat unix.Stat_t
	if err := unix.Stat(m.root(), &stat); err == nil {
		lock := fmt.Sprintf("/run/systemd/nspawn/locks/inode-%d:%d", stat.Dev, stat.Ino)
		if err := os.Remove(lock); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return removeTree(filepath.Join("/run/systemd/nspawn/propagate", m.label()))
}
