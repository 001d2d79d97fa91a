// Package fault injects the faults of drills into the machine, and removes them: killed processes, network isolation,
// and a full disk.
package fault

import (
	"fmt"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

// Kill sends SIGKILL to the processes in static pods that run one of k.Programs, and returns how many there were. It fails if
// there are none.
func Kill(m machine.Machine, k node.KillRequest) (node.KillResult, error) {
	pids, err := pods.ProcessesByName(m, k.Programs)
	if err != nil {
		return node.KillResult{}, err
	}
	out := node.KillResult{}
	for _, pid := range pids {
		err := syscall.Kill(pid, syscall.SIGKILL)
		if err == nil {
			out.Processes++
		} else if machine.Ignore(unix.ESRCH, err) != nil { // it may have ended since
			return out, err
		}
	}
	if out.Processes == 0 {
		return out, fmt.Errorf("no pod runs %s", strings.Join(k.Programs, " or "))
	}
	return out, nil
}
