package nodetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node/machine"
)

// StartPod starts a process that looks to the machine like program running in a pod. Calling end kills it, as does the
// end of the test.
func StartPod(t *testing.T, m machine.Machine, program string) (end func()) {
	t.Helper()
	cmd := exec.Command("sleep", "600")
	cmd.Args[0] = "/usr/local/bin/" + program
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		_ = cmd.Wait() // killed is no error here
		close(ended)
	}()
	pid := strconv.Itoa(cmd.Process.Pid)
	Write(t, m, "/sys/fs/cgroup/kubepods/"+program+"/cgroup.procs", pid+"\n")
	if err := os.MkdirAll(m.Path("/proc"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/proc/"+pid, m.Path("/proc", pid)); err != nil {
		t.Fatal(err)
	}
	// Start returns before the kernel shows the new program's name.
	for name := "/proc/" + pid + "/cmdline"; !strings.HasPrefix(m.FirstLine(name), cmd.Args[0]); {
		time.Sleep(time.Millisecond)
	}
	end = func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
	}
	t.Cleanup(end)
	return end
}

// FakeSystemd puts fake systemd-run and systemctl programs first in PATH. The returned function gives their command
// lines so far.
func FakeSystemd(t *testing.T) (said func() string) {
	dir := t.TempDir()
	log := filepath.Join(dir, "said")
	for _, name := range []string{"systemd-run", "systemctl"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\necho \"$0 $*\" >>"+log+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() string { b, _ := os.ReadFile(log); return string(b) }
}
