package maintenance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/nodetest"
)

// fakePrograms leaves in PATH only shell scripts of these names, and the programs that a job's runner needs.
func fakePrograms(t *testing.T, scripts map[string]string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"cat", "env"} {
		path, err := exec.LookPath(name)
		if err == nil {
			err = os.Symlink(path, filepath.Join(dir, name))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, script := range scripts {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir)
}

func newMachine(t *testing.T) machine.Machine {
	t.Helper()
	m := nodetest.New(t)
	nodetest.Write(t, m, bootIDPath, "one\n")
	return m
}

// TestJobs runs the real script of the unit, in the foreground.
func TestJobs(t *testing.T) {
	fakePrograms(t, map[string]string{"systemd-run": `shift 4; "$@"; true`, "systemctl": "", "sync": ""})
	m := newMachine(t)
	count := filepath.Join(t.TempDir(), "count")
	for i, c := range []struct{ command, output, outcome string }{
		{`read answer || echo "$DEBIAN_FRONTEND in $PWD"; echo 'it'\''s $HOME' >&2`,
			"noninteractive in /\nit's $HOME\n", "0"},
		{"echo no; exit 100", "no\n", "100"},
		{"echo begun; kill -9 $PPID", "begun\n", "unknown"},
	} {
		job := node.JobRequest{ID: fmt.Sprintf("20260131-23595%d-ab12", i),
			Command: "echo >>" + count + "; " + c.command}
		for range 2 {
			if err := StartJob(t.Context(), m, job); err != nil {
				t.Fatal(err)
			}
		}
		_ = exec.Command("/bin/sh", m.Path(node.JobsDir, job.ID, "run")).Run() // as if systemd restarted it; it refuses
		if runs, err := os.ReadFile(count); err != nil || len(runs) != i+1 {
			t.Errorf("%d jobs have run %d times: %v", i+1, len(runs), err)
		}
		s, err := Status(t.Context(), m, node.MaintenanceRequest{Job: job.ID, Output: true})
		outcome := "unknown"
		if err == nil && !s.IsUnknown() {
			outcome = fmt.Sprint(*s.ExitCode)
		}
		if err != nil || outcome != c.outcome || string(s.Output) != c.output {
			t.Errorf("%s: %s with output %q: %v", c.command, outcome, s.Output, err)
		}
	}
	if err := StartJob(t.Context(), m, node.JobRequest{ID: "../../etc"}); err == nil {
		t.Error("a path counts as an ID")
	}
}

func TestReboot(t *testing.T) {
	const unit = node.JobUnitPrefix + "20260131-235959-ab12.service loaded active running /bin/sh"
	for name, c := range map[string]struct {
		boot, units, logind, state string
		reboots, fails             bool
	}{
		"idle":              {boot: "one", reboots: true},
		"rebooted already":  {boot: "zero"},
		"logind delays":     {boot: "one", logind: "b true"},
		"units are stopped": {boot: "one", state: "stopping"},
		"a job runs":        {boot: "one", units: unit, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t)
			fakePrograms(t, map[string]string{"busctl": "echo " + c.logind, "systemctl": fmt.Sprintf(
				"case $1 in list-units) echo %s;; is-system-running) echo %s; exit 1;; reboot) echo >%s;; esac",
				c.units, c.state, m.Path("/rebooted"))})
			err := Reboot(t.Context(), m, node.RebootRequest{Boot: c.boot})
			if (err != nil) != c.fails || m.Exists("/rebooted") != c.reboots {
				t.Errorf("it has rebooted: %t; error: %v", m.Exists("/rebooted"), err)
			}
		})
	}
}

func TestRebootReason(t *testing.T) {
	booted := func(ago time.Duration) string { return fmt.Sprintln("btime", time.Now().Add(-ago).Unix()) }
	type texts = map[string]string
	for name, c := range map[string]struct {
		files, programs texts
		reason          string
	}{
		"nothing": {},
		"Ubuntu":  {files: texts{"/run/reboot-required": ""}, reason: "/run/reboot-required"},
		"a new kernel": {files: texts{"/boot/vmlinuz-6.1": "", "/proc/stat": booted(time.Hour)},
			reason: "vmlinuz-6.1"},
		"an old kernel": {files: texts{"/boot/vmlinuz-6.1": "", "/proc/stat": booted(-time.Hour)}},
		"Rocky": {programs: texts{"needs-restarting": "echo Reboot is required; exit 1"},
			reason: "-r says so"},
		"Rocky is current": {programs: texts{"needs-restarting": "", "dnf": "exit 1"}},
		"dnf fails":        {programs: texts{"dnf": "echo No such command >&2; exit 1"}, reason: "No such command"},
		"dnf on Debian":    {files: texts{"/etc/debian_version": ""}, programs: texts{"dnf": "exit 1"}},
		"SUSE":             {programs: texts{"zypper": "exit 102"}, reason: "needs-rebooting says so"},
	} {
		t.Run(name, func(t *testing.T) {
			m := nodetest.New(t)
			for path, text := range c.files {
				nodetest.Write(t, m, path, text)
			}
			fakePrograms(t, c.programs)
			if got := findRebootReason(t.Context(), m); !strings.Contains(got, c.reason) ||
				(got == "") != (c.reason == "") {
				t.Errorf("got %q, want %q", got, c.reason)
			}
		})
	}
}
