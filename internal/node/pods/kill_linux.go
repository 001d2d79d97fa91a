package pods

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/machine"
)

// KillAll ends what runs in all pods, and then containerd's shims, which watch over it. containerd must be stopped.
func KillAll(ctx context.Context, m machine.Machine) error {
	signal := syscall.SIGTERM
	deadline := time.Now().Add(TerminationGrace)
	for sent := false; ; {
		pids, err := CgroupProcesses(m, "")
		if err != nil {
			return err
		}
		if len(pids) == 0 {
			break
		}
		if !sent || signal == syscall.SIGKILL {
			for _, pid := range pids {
				if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, unix.ESRCH) {
					return err
				}
			}
			sent = true
		}
		if time.Now().After(deadline) {
			if signal == syscall.SIGKILL {
				return errors.New("processes of pods do not end: restart the machine and run this again")
			}
			signal, deadline = syscall.SIGKILL, time.Now().Add(TerminationGrace)
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(50 * time.Millisecond):
		}
	}
	return killShims(m)
}

// killShims ends the shims of the kubelet's namespace, of which no other tool has any.
func killShims(m machine.Machine) error {
	procs, err := filepath.Glob(m.Path("/proc/[0-9]*/cmdline"))
	if err != nil {
		return err
	}
	var errs []error
	for _, path := range procs {
		b, err := os.ReadFile(path)
		argv := strings.Split(string(b), "\x00")
		if err != nil || filepath.Base(argv[0]) != "containerd-shim-runc-v2" ||
			!slices.Contains(argv, containerd.Namespace) {
			continue
		}
		pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		if err == nil {
			err = machine.Ignore(unix.ESRCH, syscall.Kill(pid, syscall.SIGKILL))
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
