package vitals

import (
	"os/exec"
	"syscall"
	"testing"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

func TestFindStall(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), "sh", "-c", "kill -STOP $$")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	if _, err := syscall.Wait4(cmd.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
		t.Fatal(err)
	}
	m := machine.Machine{Root: "/"}
	if got := findStall(m, cmd.Process.Pid); got != node.Suspended {
		t.Errorf("a suspended process has the stall %q", got)
	}
	cmd.Process.Kill()
	cmd.Wait()
	if got := findStall(m, cmd.Process.Pid); got != "" {
		t.Errorf("a process that has ended has the stall %q", got)
	}
}
