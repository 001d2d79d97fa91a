package restore

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// overSSH is the [mode] of a restore with a cluster file. It can inspect and stop every machine that answers.
type overSSH struct{}

// guardSettings refuses nothing: the settings come from the cluster file.
func (overSSH) guardSettings(*Restore, *config.Cluster) error { return nil }

// guardReverts refuses a cluster file that undoes the work of other operators, because a restore applies the file to
// the machines. [Options.Overrule] overrides this check.
func (overSSH) guardReverts(r *Restore) error {
	reverts, serial := r.history.log.DescribeReverts(r.history.inputs, true), strconv.FormatInt(r.history.log.Last().Serial, 10)
	if len(reverts) == 0 || r.options.Overrule == serial {
		return nil
	}
	return exit.New(exit.Input, "nothing was changed: "+strings.Join(reverts, ". "),
		"update the cluster file, for example with git pull. If you mean to undo that work, add --overrule "+serial)
}

// guardServing refuses a running cluster whose version is being changed.
func (overSSH) guardServing(ctx context.Context, f *fleet.Fleet, client *kube.Client) error {
	if err := guardVersionChange(f); err != nil {
		return err
	}
	return declaration.GuardUpgrade(ctx, client)
}

// guardVersionChange refuses an unfinished change of version. Only a cluster that serves can finish one or roll it
// back.
func guardVersionChange(f *fleet.Fleet) error {
	var j journal.VersionChange
	if _, err := f.Dir.Get(journal.VersionChangeFile, &j); err != nil || !j.Unfinished() {
		return err
	}
	return exit.New(exit.Input,
		fmt.Sprintf("a change from Kubernetes %s to %s is unfinished: no one version describes the cluster", j.From, j.To),
		fmt.Sprintf("slipway apply with kubernetes = %q finishes it, slipway rollback takes it back; then restore", j.To))
}

// pastNodes adds the archive's etcd members, unless a control plane has shown that the state directory is up to date.
func (overSSH) pastNodes(r *Restore, applied []config.Node) ([]config.Node, error) {
	if applied != nil && r.inPlace {
		return applied, nil
	}
	return slices.Concat(applied, r.source.members), nil
}

// judgeFormer connects to m, so that the restore can stop it. If that fails, m must show no sign of life, and the user
// must confirm that it is dead.
func (overSSH) judgeFormer(ctx context.Context, r *Restore, m *fleet.Machine, confirmed bool) error {
	if m.ConnectErr = m.ReachAnyOwner(ctx); ctx.Err() != nil {
		return ctx.Err()
	}
	if m.ConnectErr == nil {
		if r.copyOf != "" && node.OriginalID(m.Facts.Cluster) == node.OriginalID(r.copyOf) {
			return fleet.UnfitError(m.Node.Name,
				fmt.Sprintf("it answers at %s, and belongs to the original. "+
					"The file declares no control plane of that cluster, so this restore would make a copy", m.Node.Address),
				"to move the cluster to the new machines, add --replaces-original: the old ones are then stopped and cleaned. "+
					"To rehearse, use a network from which the original cannot be reached, and name its control planes with --gone")
		}
		if m.Facts.Cluster != r.fleet.Certs.ClusterID() {
			return nil
		}
		m.Node.Name = m.Facts.Node // an archive may know it by an earlier name
		if confirmed {
			return fleet.UnfitError(m.Node.Name, fmt.Sprintf("it answers at %s, although --gone names it", m.Node.Address),
				"leave it out of --gone: it is stopped first, and cleaned at the end; or power it off")
		}
		return nil
	}
	if r.copyOf != "" { // the original of a rehearsal keeps running
		m.Node.BMC = nil
	}
	if seen := m.Probe(ctx); seen.Runs() {
		return fleet.UnfitError(m.Node.Name, "it "+seen.Seen+", and cannot be stopped",
			"two clusters must not run side by side: "+seen.Remedy)
	}
	if !confirmed {
		return fleet.UnfitError(m.Node.Name,
			fmt.Sprintf("it was a control plane at %s, is not declared there any more, and does not answer: %v",
				m.Node.Address, m.ConnectErr),
			"if it only cannot be reached, the cluster that it is part of may go on there: bring it back, "+
				"and it is stopped; if it is dead for good, say so: --gone "+m.Node.Name)
	}
	return nil
}

// saveDeclaration does nothing: the user has the cluster file.
func (overSSH) saveDeclaration(*fleet.Fleet, bool) error { return nil }

// connectToAbandon connects to all declared machines. It refuses a restore that has replaced machines.
func (overSSH) connectToAbandon(ctx context.Context, f *fleet.Fleet, j *journal.Restore) error {
	if j.Members != initialCluster(f.Cluster) || len(j.Former) > 0 {
		return exit.New(exit.Input, j.UnfinishedMessage()+", and it exchanged machines", journal.StaleStateRemedy(f))
	}
	if err := f.LoadCerts(); err != nil {
		return err
	}
	return f.Connect(ctx)
}
