//go:build linux

package lab

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"
)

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
