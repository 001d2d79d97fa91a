package install

import (
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/wait"
)

// Excuses returns what was broken when g was made: the workloads of kube-system that did not run on the node, and
// whether Services did not answer through it.
func (g *HealthGate) Excuses() (workloads []string, services bool) {
	return g.brokenWorkloads, g.brokenServices
}

// ReturnConditions returns the checks of a [HealthGate] with these [HealthGate.Excuses], for a node that comes back at
// whichever version it had. The caller must first wait until the Node is Ready.
func ReturnConditions(f *fleet.Fleet, m *fleet.Machine, workloads []string, services bool) []wait.Condition {
	g := &HealthGate{fleet: f, machine: m, brokenWorkloads: workloads, brokenServices: services}
	return g.functionConditions()
}
