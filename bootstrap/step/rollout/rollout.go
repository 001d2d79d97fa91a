// Package rollout provides the steps that change a serving cluster node by node. A node that fails its health gate is
// reverted. The next node waits for the user's workloads: see package workload.
package rollout

import (
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
)

// Rollout changes the machines of a cluster that serves, without an outage.
type Rollout struct {
	Fleet   *fleet.Fleet
	Change  *journal.VersionChange // nil if the Kubernetes version stays
	Joining []string               // control planes that join etcd after the others were changed
	Nodes   Nodes
}

// IsRollback reports whether the rollout undoes a change of version.
func (r *Rollout) IsRollback() bool { return r.Change != nil && r.Change.Back }

func (r *Rollout) joins(m *fleet.Machine) bool { return slices.Contains(r.Joining, m.Node.Name) }
