package clustertest

import (
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// A node that fails its gate is reverted, and the nodes after it stay as they are, however often the upgrade is interrupted.
func TestFailedGate(t *testing.T) {
	t.Parallel()
	from, to := upgradeFiles("cp-1 cp-2 cp-3 w-1 w-2")
	for _, c := range []struct {
		node, program string
		untouched     []string
		change        string // the step that starts the program
	}{
		{"cp-1", "kube-apiserver", []string{"cp-2", "cp-3", "w-1", "w-2"}, "cp-1 converge #2"},
		{"cp-1", "kubelet", []string{"cp-2", "cp-3", "w-1", "w-2"}, "cp-1 converge #3"},
		{"w-1", "kube-proxy", []string{"w-2"}, "w-1 converge #2"},
	} {
		t.Run(c.node+" "+c.program, func(t *testing.T) {
			t.Parallel()
			Sweep(t, Scenario{
				Prepare: func(t *testing.T, w *World) {
					from.create(t, w)
					w.Break(c.node, c.program, to.version)
				},
				Run: func(t *testing.T, w *World, f Fault) *Process { return w.Run(to.apply(t, w), f) },
				// TestUpgrade has the other steps.
				Only:   func(s Step) bool { return strings.Contains(s.Name, c.node) },
				Always: []Fault{{Step: c.change, Mode: KillAfter}, {Step: c.node + " revert #1", Mode: Fail}},
				Finish: func(t *testing.T, w *World, p *Process) {
					struck := p.Struck
					if struck {
						p = w.Run(to.apply(t, w), Fault{})
					}
					if exit.Code(p.Err) != exit.Reverted {
						t.Fatalf("the upgrade ends with %v, and not with a reverted node", p.Err)
					}
					time.Sleep(startTime)
					for _, name := range append(c.untouched, c.node) {
						if kubelet, api := w.Runs(name); kubelet != from.version || api != from.version && strings.HasPrefix(name, "cp-") {
							t.Errorf("%s runs kubelet %q and API server %q, want %s", name, kubelet, api, from.version)
						}
					}
					if !struck {
						w.Break(c.node, "", "")
						succeed(t, w, to.apply(t, w))
						to.check(t, w)
					}
				},
			})
		})
	}
}
