//go:build torture

package test

import (
	"os/exec"
	"testing"
)

// TestEveryFault interrupts the commands of bootstrap/clustertest at each of their steps. The unit tests try only a sample.
func TestEveryFault(t *testing.T) {
	sweep := exec.CommandContext(t.Context(), "go", "test", "-vet=off", "-count=1", "-timeout=2h", "../bootstrap/clustertest", "-faults=-1")
	if out, err := sweep.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
