package exit

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestCrash runs itself as a program that panics in a goroutine, with OnPanic and without.
func TestCrash(t *testing.T) {
	if how := os.Getenv("TEST_CRASH"); how != "" {
		AbortOnFatalErrors()
		go func() {
			if how == "own" {
				defer OnPanic()
			}
			panic("planted")
		}()
		select {}
	}
	for how, want := range map[string]string{"own": "exit status 1", "library": "signal: abort"} {
		cmd := exec.Command(os.Args[0], "-test.run=^TestCrash$")
		cmd.Env = append(os.Environ(), "TEST_CRASH="+how)
		out, err := cmd.CombinedOutput()
		if err == nil || !strings.HasPrefix(err.Error(), want) || !strings.Contains(string(out), "panic: planted") {
			t.Errorf("%s: got %v, want %s:\n%s", how, err, want, out)
		}
		if how == "own" && !strings.Contains(string(out), "Please report it at") {
			t.Errorf("it does not say how to report the crash:\n%s", out)
		}
	}
}
