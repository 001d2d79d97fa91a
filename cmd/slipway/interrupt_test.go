package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// TestASecondInterruptEndsACommand stops plan where it does not look at its context: it waits for a password from a pipe.
func TestASecondInterruptEndsACommand(t *testing.T) {
	dir := t.TempDir()
	file, pipe := filepath.Join(dir, "cluster.hcl"), filepath.Join(dir, "pipe")
	err := errors.Join(syscall.Mkfifo(pipe, 0o600), os.WriteFile(file, []byte(`ssh { sudo_password_file = "pipe" }`), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	plan := exec.CommandContext(t.Context(), "slipway", "plan", "-f", file)
	if err := plan.Start(); err != nil {
		t.Fatal(err)
	}
	writer, err := os.OpenFile(pipe, os.O_WRONLY, 0) // returns when plan reads
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	ended := make(chan error, 1)
	go func() { ended <- plan.Wait() }()
	for sent := 1; ; sent++ {
		_ = plan.Process.Signal(os.Interrupt) // it may have ended
		select {
		case <-time.After(4 * echoTime):
			continue
		case <-ended:
		}
		if code := plan.ProcessState.ExitCode(); code != exit.Failed || sent < 2 {
			t.Errorf("got exit code %d after %d signals, want %d after more than one", code, sent, exit.Failed)
		}
		return
	}
}
