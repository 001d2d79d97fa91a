package restore

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// mode is the part of a restore that depends on where the command runs: [overSSH] or [byHand].
type mode interface {
	// guardSettings checks the cluster's settings. archived is the archive's cluster file, or nil for a bare snapshot.
	guardSettings(r *Restore, archived *config.Cluster) error
	// guardReverts refuses a restore that would undo the work of other operators.
	guardReverts(r *Restore) error
	// guardServing refuses a running cluster that something else is changing or managing.
	guardServing(ctx context.Context, f *fleet.Fleet, client *kube.Client) error
	// pastNodes returns the nodes that the cluster is known to have had. applied are those in the state directory.
	pastNodes(r *Restore, applied []config.Node) ([]config.Node, error)
	// judgeFormer refuses a former machine that may still run and cannot be stopped. confirmed is whether --gone names
	// m.
	judgeFormer(ctx context.Context, r *Restore, m *fleet.Machine, confirmed bool) error
	// saveDeclaration saves the cluster file where later commands read it. journaled is whether the journal lists the
	// former machines already.
	saveDeclaration(f *fleet.Fleet, journaled bool) error
	// connectToAbandon loads the keys and connects to the machines that [Abandon] inspects.
	connectToAbandon(ctx context.Context, f *fleet.Fleet, j *journal.Restore) error
}

// modeOf returns the mode of the command that made f.
func modeOf(f *fleet.Fleet) mode {
	if f.LocalNode != "" {
		return byHand{}
	}
	return overSSH{}
}
