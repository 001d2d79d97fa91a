//go:build torture

package test

import (
	"os/exec"
	"testing"
)

// TestEveryFault interrupts the commands of bootstrap/clustertest at each of their steps. The unit tests try only a sample.
// It also runs them with the race detector.
func TestEveryFault(t *testing.T) {
	for _, run := range []struct{ flag, cgo string }{{"-faults=-1", "0"}, {"-race", "1"}} {
		cmd := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "-timeout=2h", "../bootstrap/clustertest", run.flag)
		cmd.Env = append(cmd.Environ(), "CGO_ENABLED="+run.cgo)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", cmd, err, out)
		}
	}
}
