//go:build linux

package lab

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// nspawnArgs is the command that is the machine.
func (m instance) nspawnArgs() []string {
	args := []string{
		"systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--boot",
		"--directory=" + m.root(), "--machine=" + m.label(), "--hostname=" + m.Name,
		"--network-namespace-path=" + m.network().netns,
		"--capability=all", "--system-call-filter=@default @privileged bpf keyctl perf_event_open",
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
	var dying []int // a process leaves its cgroup before it has ended
	for {
		supervisors, err := m.supervisors() // they may not be in the cgroup yet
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
		pids := slices.Concat(supervisors, inside) // supervisors first, so that they do not see the others go
		dying = slices.Compact(slices.Sorted(slices.Values(append(dying, pids...))))
		dying = slices.DeleteFunc(dying, hasEnded)
		if len(pids) == 0 && len(dying) == 0 && scope == "" {
			// No kernel survives a power loss, so neither do the cgroups that pods had: a kubelet that finds
			// them after the next start looks for each one's container for seconds.
			return errors.Join(m.cgroup().remove(), m.network().unplug())
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("power off %s: processes %v do not die", m.Name, dying)
		}
		if err := killAll(pids, supervisors); err != nil {
			return fmt.Errorf("power off %s: %w", m.Name, err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// killAll kills the processes of a machine in their order. Commands that have entered it from the host come last, and
// end through [killCommand].
func killAll(pids, supervisors []int) error {
	var commands []int
	for _, pid := range pids {
		if !slices.Contains(supervisors, pid) && isOnHost(pid) {
			commands = append(commands, pid)
		} else if err := sendSignal(pid, unix.SIGKILL); err != nil {
			return fmt.Errorf("kill %d: %w", pid, err)
		}
	}
	for _, pid := range commands {
		if err := killCommand(pid); err != nil {
			return fmt.Errorf("kill the command %d: %w", pid, err)
		}
	}
	return nil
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

// bootTimeout is how long a machine may take to boot; on two busy cores five take about four seconds.
const bootTimeout = 90 * time.Second

// ready waits until the machine's sshd answers and its systemd has finished booting.
func (m instance) ready(ctx context.Context, sink event.Sink) error {
	begin, caller := time.Now(), ctx
	ctx, cancel := context.WithTimeout(ctx, bootTimeout)
	defer cancel()
	var last error
	for _, condition := range []func(context.Context) error{m.sshAnswers, m.booted} {
		for {
			if last = condition(ctx); last == nil {
				break
			}
			if pids, err := m.supervisors(); err == nil && len(pids) == 0 && time.Since(begin) > time.Second {
				last = errors.Join(last, errors.New("the machine is off"))
				cancel()
			}
			select {
			case <-ctx.Done():
				if caller.Err() != nil {
					return fmt.Errorf("machine %s (%s) has not booted yet: %w", m.Name, m.Address, caller.Err())
				}
				return bootError(fmt.Errorf("machine %s (%s) does not boot: %w\nend of %s:\n%s", m.Name, m.Address, last, m.console(), m.consoleTail()), m)
			case <-time.After(50 * time.Millisecond):
			}
		}
	}
	sink.Emit(event.Event{Kind: event.Done, Node: m.Name, Subject: "machine", Message: fmt.Sprintf("%s answers after %.1f s", m.lab.bridge().primary(m.Address), time.Since(begin).Seconds())})
	return nil
}

// sshAnswers reads sshd's banner.
func (m instance) sshAnswers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(m.lab.bridge().primary(m.Address).String(), "22"))
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(time.Now().Add(2 * time.Second))
	banner, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return fmt.Errorf("read sshd's banner: %w", err)
	}
	if !strings.HasPrefix(banner, "SSH-2.0-") {
		return fmt.Errorf("port 22 answers %q, which is not sshd", banner)
	}
	return nil
}

// booted waits for systemd's start jobs. A degraded machine is up too: units may fail by the user's doing.
func (m instance) booted(ctx context.Context) error {
	cmd, err := m.command(ctx, "systemctl", "is-system-running", "--wait")
	if err != nil {
		return err
	}
	out, err := cmd.Output() // exits 1 when degraded
	if state := strings.TrimSpace(string(out)); state != "running" && state != "degraded" {
		return fmt.Errorf("systemd is %q: %w", state, err)
	}
	return nil
}

func (m instance) consoleTail() string {
	raw, err := os.ReadFile(m.console())
	if err != nil {
		return err.Error()
	}
	return tail(raw, 2048)
}

// bootError adds a remedy to err, which says that m does not come up. Until m is removed, every Up waits for it again.
func bootError(err error, m instance) error {
	l := m.lab
	which := "--dir " + sanitize.ShellWord(l.dir) + " "
	if usual, err := filepath.Abs(DefaultDir(l.state.Name)); err == nil && usual == l.dir {
		which = "--name " + l.state.Name + " "
		if l.state.Name == DefaultName {
			which = ""
		}
	}
	return exit.Wrap(err).WithRemedy(fmt.Sprintf(
		"`slipway lab down %s%s` removes this machine alone, and `slipway lab up` with the same flags makes it anew", which, m.Name))
}

// raiseLimits raises the host's inotify limits, permanently. All machines share root's limit, and with the usual 128
// instances the sixth machine would hang while booting.
func raiseLimits() error {
	return errors.Join(
		raise("/proc/sys/fs/inotify/max_user_instances", 8192),
		raise("/proc/sys/fs/inotify/max_user_watches", 1<<20),
	)
}

func raise(path string, floor int) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	now, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if now >= floor {
		return nil
	}
	return os.WriteFile(path, []byte(strconv.Itoa(floor)), 0o644)
}

// supervisors returns the host processes that run the machine: nspawn and its wrappers. They are found by their
// arguments, so no stored process ID can go stale. The machine is off if there are none.
func (m instance) supervisors() ([]int, error) {
	want := "--directory=" + m.root()
	return findProcesses(func(pid int) bool {
		raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
		if err != nil || !strings.Contains(string(raw), "systemd-nspawn\x00") {
			return false
		}
		for arg := range strings.SplitSeq(string(raw), "\x00") {
			if arg == want { // nspawn's child looks the same until it becomes init, but has an id of its own in there
				return isOnHost(pid)
			}
		}
		return false
	})
}

// hasProcesses is false only when the machine's last process has ended.
func (m instance) hasProcesses() (bool, error) {
	pids, err := m.cgroup().processes()
	if err == nil && len(pids) == 0 { // it may be about to enter its cgroup
		pids, err = m.supervisors()
	}
	return len(pids) > 0, err
}

// leader is the process id, on the host, of the machine's init; 0 when there is none (yet).
func (m instance) leader() (int, error) {
	keepers, err := m.supervisors()
	if err != nil || len(keepers) == 0 {
		return 0, err
	}
	found, err := findProcesses(func(pid int) bool {
		status := statusOf(pid)
		if !strings.Contains(status, fmt.Sprintf("\nNSpid:\t%d\t1\n", pid)) {
			return false
		}
		return slices.ContainsFunc(keepers, func(keeper int) bool {
			return strings.Contains(status, fmt.Sprintf("\nPPid:\t%d\n", keeper))
		})
	})
	if err != nil || len(found) == 0 {
		return 0, err
	}
	return found[0], nil
}

func statusOf(pid int) string {
	raw, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid)) // empty for a process that is gone
	return string(raw)
}

// stateOf returns the letter of the process's state, as in proc_pid_status(5), or "" if the process is gone.
func stateOf(pid int) string {
	_, state, _ := strings.Cut(statusOf(pid), "\nState:\t")
	return state[:min(1, len(state))]
}

// hasEnded reports whether the process is gone, or only waits to be reaped.
func hasEnded(pid int) bool {
	state := stateOf(pid)
	return state == "" || state == "Z" || state == "X"
}

// isOnHost reports whether the process is in the host's PID namespace.
func isOnHost(pid int) bool {
	return strings.Contains(statusOf(pid), fmt.Sprintf("\nNSpid:\t%d\n", pid))
}

func findProcesses(is func(pid int) bool) ([]int, error) {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var found []int
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil && is(pid) {
			found = append(found, pid)
		}
	}
	return found, nil
}

// killCommand kills all descendants of pid, or pid itself if it has none. pid is nsenter, or the shell that becomes it.
// nsenter must stay to reap its child. Otherwise the machine could wait for a zombie that only the host's init can reap.
func killCommand(pid int) error {
	descendants, err := suspendTree(pid)
	for _, d := range descendants {
		err = errors.Join(err, sendSignal(d, unix.SIGKILL))
	}
	if len(descendants) > 0 {
		return errors.Join(err, sendSignal(pid, unix.SIGCONT))
	}
	return errors.Join(err, sendSignal(pid, unix.SIGKILL))
}

// suspendTree suspends pid and its descendants, and returns the descendants, children before their parents. It suspends
// each process before it lists its children, so none can fork during the search.
func suspendTree(pid int) (descendants []int, err error) {
	if err := suspend(pid); err != nil {
		return nil, err
	}
	children, err := findProcesses(func(child int) bool {
		return strings.Contains(statusOf(child), fmt.Sprintf("\nPPid:\t%d\n", pid))
	})
	for _, child := range children {
		below, failed := suspendTree(child)
		descendants, err = append(descendants, below...), errors.Join(err, failed)
	}
	return append(descendants, children...), err
}

// suspend sends SIGSTOP to pid, and waits until the process has stopped or ended. It gives up after two seconds, because
// a process cannot stop while it waits for a stalled disk.
func suspend(pid int) error {
	if err := sendSignal(pid, unix.SIGSTOP); err != nil {
		return err
	}
	for deadline := time.Now().Add(2 * time.Second); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if stateOf(pid) == "T" || hasEnded(pid) {
			break
		}
	}
	return nil
}

// sendSignal sends a signal to pid. It is no error if the process has ended.
func sendSignal(pid int, signal unix.Signal) error {
	if err := unix.Kill(pid, signal); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}
