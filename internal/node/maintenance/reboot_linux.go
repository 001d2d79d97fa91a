package maintenance

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

const bootIDPath = "/proc/sys/kernel/random/boot_id"

// lockTimeout is longer than [Reboot] holds the machine's lock.
const lockTimeout = 2 * time.Minute

// Status returns the machine's boot, and what ask selects. It changes nothing. If [Reboot] is at work, Status waits
// for it, and then reports the shutdown.
func Status(ctx context.Context, m machine.Machine, ask node.MaintenanceRequest) (s node.MaintenanceStatus, err error) {
	release, err := lock.AcquireDespiteOperation(ctx, m, lockTimeout)
	if err != nil {
		return s, err
	}
	defer release()
	if s.Boot = m.FirstLine(bootIDPath); s.Boot == "" {
		return s, errors.New(bootIDPath + " cannot be read")
	}
	// The order matters: a job that has ended has written its exit code, and has asked for its shutdown.
	if s.Running, err = runningJob(ctx); err != nil {
		return s, err
	}
	if ask.Job != "" {
		if err := readJob(m, ask, &s); err != nil {
			return s, err
		}
	}
	mode := m.Field("/run/systemd/shutdown/scheduled", "MODE=")
	s.Scheduled = mode != "" && !strings.HasPrefix(mode, "dry-")
	s.ShuttingDown = isShuttingDown(ctx)
	if ask.RebootReason {
		s.RebootReason = findRebootReason(ctx, m)
	}
	return s, ctx.Err()
}

// isShuttingDown asks in the order of a shutdown: logind waits for the kubelet, and then units stop.
func isShuttingDown(ctx context.Context) bool {
	// A machine without D-Bus has no logind, and nothing delays its shutdown.
	if answer, _ := machine.Output(ctx, nil, "busctl", "get-property", "org.freedesktop.login1",
		"/org/freedesktop/login1",
		"org.freedesktop.login1.Manager", "PreparingForShutdown"); strings.TrimSpace(answer) == "b true" {
		return true
	}
	state, _ := machine.Output(ctx, nil, "systemctl", "is-system-running") // it fails for every state but "running"
	return strings.TrimSpace(state) == "stopping"
}

// Reboot asks systemd to reboot or to power off, and returns. It does nothing if the boot in r has ended or is ending.
// It refuses while a job runs. It locks the machine.
func Reboot(ctx context.Context, m machine.Machine, r node.RebootRequest) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	if m.FirstLine(bootIDPath) != r.Boot || isShuttingDown(ctx) {
		return nil
	}
	if running, err := runningJob(ctx); err != nil {
		return err
	} else if running != "" {
		return errors.New("a command still runs as " + node.JobUnitPrefix + running + ".service")
	}
	if r.EndAPIServer {
		if err := pods.EndAPIServer(ctx, m); err != nil {
			return err
		}
	}
	action := "reboot"
	if r.PowerOff {
		action = "poweroff"
	}
	args := []string{"systemctl", action}
	if r.KeepPods { // without logind, from which the kubelet learns of a shutdown
		args = []string{"systemctl", "start", "--no-block", "--job-mode=replace-irreversibly", action + ".target"}
	}
	_, err = machine.Output(ctx, nil, args...)
	return err
}
