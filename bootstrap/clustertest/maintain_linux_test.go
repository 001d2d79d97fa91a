package clustertest

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/bootstrap/maintain"
	"github.com/slipway/slipway/internal/base/exit"
)

// wantMaintained fails the test unless each of the named machines has run that many commands, and has rebooted so
// often.
func wantMaintained(t *testing.T, w *World, names string, jobs, reboots int) {
	t.Helper()
	for name := range strings.FieldsSeq(names) {
		if j, r := w.Maintained(name); j != jobs || r != reboots {
			t.Errorf("%s has run %d commands and rebooted %d times, want %d and %d", name, j, r, jobs, reboots)
		}
	}
}

// refuse runs a command, and ends the test unless it fails with an error that says so.
func refuse(t *testing.T, w *World, c Command, says string) error {
	t.Helper()
	err := w.Run(c, Fault{}).Err
	if err == nil || !strings.Contains(err.Error()+" "+exit.Remedy(err), says) {
		t.Fatalf("%s ends with %v, want an error that says %q", c.Name, err, says)
	}
	return err
}

// Wherever maintain is interrupted, a colleague without a state directory finishes it, and no machine is done twice.
func TestMaintain(t *testing.T) {
	t.Parallel()
	version, _ := Versions()
	own := file{version: version, nodes: "cp-1 cp-2 cp-3 w-1 w-2"}
	colleague := file{version: version, nodes: own.nodes, operator: "bob"}
	patch := maintain.Options{Command: "patch", Reboot: maintain.IfRequired}
	Sweep(t, Scenario{
		Prepare: own.create,
		Run:     func(t *testing.T, w *World, f Fault) *Process { return w.Run(own.maintain(t, w, patch), f) },
		Always:  []Fault{{Step: "cp-1 end-boot #1", Mode: KillAfter}, {Step: "w-1 start-job #1", Mode: KillAfter}},
		Finish: func(t *testing.T, w *World, first *Process) {
			// A run that has deleted its record has finished.
			ended := slices.ContainsFunc(first.Steps, func(s Step) bool {
				return strings.HasPrefix(s.Name, "API delete configmaps/kube-system/slipway-maintenance")
			})
			if interrupted(t, first) && !ended {
				succeed(t, w, colleague.maintain(t, w, patch))
			}
			wantMaintained(t, w, own.nodes, 1, 1)
			w.CheckDeclared(version, strings.Fields(own.nodes)...)
		},
	})
}

func TestMaintainDecisions(t *testing.T) {
	t.Parallel()
	version, _ := Versions()
	f := file{version: version, nodes: "cp-1 w-1 w-2"}
	Test(t, func(t *testing.T, w *World) {
		f.create(t, w)
		command := func(o maintain.Options, nodes ...string) Command {
			o.Nodes, o.Reboot = nodes, maintain.IfRequired
			return withOutage(f.maintain(t, w, o))
		}
		if p := succeed(t, w, command(maintain.Options{})); len(p.Steps) > 0 {
			t.Errorf("no reboot is required, and it has done %v", p.Steps)
		}

		// The only control plane reboots, too. A finished command runs again on all.
		for month := 1; month <= 2; month++ {
			succeed(t, w, command(maintain.Options{Command: "patch"}))
			wantMaintained(t, w, f.nodes, month, month)
		}

		// A failure stops the run, and the next run repeats the command.
		for try := 1; try <= 2; try++ {
			refuse(t, w, command(maintain.Options{Command: "fail"}, "w-1", "w-2"), "exit code 100: fail on w-1")
			wantMaintained(t, w, "w-1", 2+try, 2)
		}
		logs, err := filepath.Glob(filepath.Join(w.Dir, "state", "maintenance", "w-1", "*.log"))
		if must(t, err); len(logs) != 4 {
			t.Fatalf("four commands have left the logs %q", logs)
		}
		if text, err := os.ReadFile(logs[3]); err != nil || string(text) != "fail on w-1\n" {
			t.Errorf("the last log has %q: %v", text, err)
		}
		refuse(t, w, command(maintain.Options{Command: "true"}, "w-2"), "node in w-1")

		// An unknown outcome is repeated only on request.
		crash := maintain.Options{Command: "crash"}
		for range 2 {
			err := refuse(t, w, command(crash, "w-1", "w-2"), "--accept repeat=w-1")
			if _, is := errors.AsType[*maintain.UnknownError](err); !is {
				t.Fatalf("%v is no UnknownError", err)
			}
			wantMaintained(t, w, "w-1", 5, 3)
		}
		refuse(t, w, command(maintain.Options{Command: "crash "}, "w-1"), "--accept repeat=w-1")
		crash.Repeat = []string{"w-1"}
		refuse(t, w, command(crash, "w-1", "w-2"), "--accept repeat=w-1")
		crash.Repeat, crash.AssumeDone = nil, []string{"w-1"}
		refuse(t, w, command(crash, "w-1", "w-2"), "--accept repeat=w-2")
		wantMaintained(t, w, "w-1", 6, 4)
		wantMaintained(t, w, "w-2", 3, 3)

		// Old progress does not count.
		succeed(t, w, f.nodeIn(t, w, "w-2"))
		time.Sleep(7 * 24 * time.Hour)
		refuse(t, w, command(maintain.Options{Command: "crash"}, "w-1", "w-2"), "--accept repeat=w-1")
		succeed(t, w, f.nodeIn(t, w, "w-1"))
		w.CheckDeclared(version, strings.Fields(f.nodes)...)

		// node out ends only after a command that an interrupted run has left.
		began := time.Now()
		w.Run(command(maintain.Options{Command: "slow"}, "w-1"), Fault{Step: "w-1 start-job #1", Mode: KillAfter})
		if succeed(t, w, f.nodeOut(t, w, "w-1")); time.Since(began) < slowJobTime {
			t.Errorf("node out has ended after %s, and the command still runs", time.Since(began))
		}
	})
}

func TestNodeOutAndIn(t *testing.T) {
	t.Parallel()
	version, _ := Versions()
	f := file{version: version, nodes: "cp-1 cp-2 cp-3 w-1"}
	reboot := maintain.Options{Reboot: maintain.Always}
	Test(t, func(t *testing.T, w *World) {
		f.create(t, w)

		// apply and maintain go on without the only worker, whether it answers or not.
		succeed(t, w, f.nodeOut(t, w, "w-1"))
		changed := file{version: version, nodes: f.nodes, extra: `metrics_server { enabled = false }`}
		succeed(t, w, changed.apply(t, w))
		w.PowerOff("w-1")
		succeed(t, w, f.apply(t, w))
		succeed(t, w, f.maintain(t, w, reboot))
		refuse(t, w, f.nodeIn(t, w, "w-1"), "the machine is up")
		w.PowerOn("w-1")
		if wantMaintained(t, w, "w-1", 0, 0); !w.IsCordoned("w-1") {
			t.Error("w-1 is out, and takes pods")
		}
		succeed(t, w, f.nodeIn(t, w, "w-1"))
		w.CheckDeclared(version, strings.Fields(f.nodes)...)

		// One control plane at a time, and only with a quorum.
		w.Cordon("cp-1")
		succeed(t, w, f.nodeOut(t, w, "cp-1"))
		refuse(t, w, f.nodeOut(t, w, "cp-2"), "node in cp-1")
		refuse(t, w, f.maintain(t, w, reboot), "node in cp-1")
		changed.extra = `component "kube-scheduler" { flags = { v = "2" } }`
		refuse(t, w, changed.apply(t, w), "node in cp-1")
		refuse(t, w, file{version: version, nodes: "cp-1 w-1"}.apply(t, w), "cp-2 would leave")
		succeed(t, w, f.nodeIn(t, w, "cp-1"))
		if !w.IsCordoned("cp-1") {
			t.Error("cp-1 has lost the operator's cordon")
		}
		w.PowerOff("cp-3")
		refuse(t, w, f.nodeOut(t, w, "cp-2"), "etcd would lose its quorum")
		reboot.Nodes = []string{"cp-2"}
		refuse(t, w, f.maintain(t, w, reboot), "etcd would lose its quorum")
	})
}
