package clean

import (
	"context"
	"errors"
	"io/fs"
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
	"github.com/slipway/slipway/internal/node/pods"
)

// killPods ends what runs in pods, then containerd's shims, which watch over it.
func killPods(ctx context.Context, m machine.Machine) error {
	signal := syscall.SIGTERM
	deadline := time.Now().Add(pods.TerminationGrace)
	for sent := false; ; {
		pids, err := pods.CgroupProcesses(m, "")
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
			signal, deadline = syscall.SIGKILL, time.Now().Add(pods.TerminationGrace)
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

// removeCgroups removes the pods' cgroups, deepest first. The dead stay in them for a moment.
func removeCgroups(ctx context.Context, m machine.Machine) error {
	for _, root := range pods.Cgroups(m) {
		if filepath.Base(root) == "kubepods.slice" { // systemd's own, with the systemd driver
			if _, err := machine.Output(ctx, nil, "systemctl", "stop", "kubepods.slice"); err != nil {
				return err
			}
		}
	}
	for try := 0; ; try++ {
		var errs []error
		for _, root := range pods.Cgroups(m) {
			var dirs []string
			err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
				if err == nil && e.IsDir() {
					dirs = append(dirs, path)
				}
				return machine.Ignore(fs.ErrNotExist, err)
			})
			errs = append(errs, err)
			for _, dir := range slices.Backward(dirs) {
				errs = append(errs, machine.Ignore(fs.ErrNotExist, unix.Rmdir(dir)))
			}
		}
		if err := errors.Join(errs...); err == nil || try == 40 {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(50 * time.Millisecond):
		}
	}
}
