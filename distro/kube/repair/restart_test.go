package repair

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// The child asks for a restart in each run. It ends once a restart has to wait.
func TestRestartsDoNotLoop(t *testing.T) {
	const child = "REPAIR_TEST_CHILD"
	if os.Getenv(child) != "" {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := Restart(ctx, "nothing helps"); !errors.Is(err, context.DeadlineExceeded) {
			t.Error(err)
		}
		return
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	command := exec.CommandContext(ctx, os.Args[0], "-test.run=^"+t.Name()+"$")
	command.Env = append(os.Environ(), child+"=1")
	out, err := command.CombinedOutput()
	if runs := strings.Count(string(out), "nothing helps"); err != nil || runs <= restartBurst {
		t.Errorf("%d runs: %v", runs, err)
	}
}

func TestTheDelayOfARestart(t *testing.T) {
	now := time.Now()
	for refilledIn, want := range map[time.Duration]time.Duration{
		-time.Hour:                         0,
		(restartBurst - 1) * restartPeriod: 0,
		restartBurst * restartPeriod:       restartPeriod,
		24 * time.Hour:                     restartPeriod, // the clock was set back
	} {
		if got, _ := reserveRestart(now.Add(refilledIn), now); got != want {
			t.Errorf("refilled in %s: got %s, want %s", refilledIn, got, want)
		}
	}
}
