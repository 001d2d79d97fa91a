package pods

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// shutdownTimeout is longer than the minute for which an API server lets requests finish.
const shutdownTimeout = 90 * time.Second

// RestartAPIServer makes the machine's API server shut down gracefully, and waits until its process has ended. The
// kubelet starts it again. RestartAPIServer locks the machine, and refuses if the kubelet does not run.
func RestartAPIServer(ctx context.Context, m machine.Machine, _ struct{}) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	if !kubeletWorks(ctx, m) {
		return errors.New("the kubelet does not run, and could not start the API server again: systemctl start kubelet")
	}
	return EndAPIServer(ctx, m)
}

// EndAPIServer sends SIGTERM to the machine's API server, if one runs, and waits until that process has ended. The caller
// must hold the machine's lock.
func EndAPIServer(ctx context.Context, m machine.Machine) error {
	old, err := StaticPodProcesses(m, []string{layout.APIServer})
	if err != nil {
		return err
	}
	for _, pid := range old {
		if err := machine.Ignore(unix.ESRCH, syscall.Kill(pid, syscall.SIGTERM)); err != nil {
			return err
		}
	}
	err = wait.PollUntilContextTimeout(ctx, awaitInterval, shutdownTimeout, true, func(context.Context) (bool, error) {
		now, err := StaticPodProcesses(m, []string{layout.APIServer})
		return !slices.ContainsFunc(now, func(pid int) bool { return slices.Contains(old, pid) }), err
	})
	if err != nil {
		return fmt.Errorf("wait for the API server to end: %w", err)
	}
	return nil
}
