package restore

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/remedy"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// A remedy that names a backup knows only that no declared control plane has data. The restore can see more: it
// looks for later data, so that nobody loses it by following that remedy.

// anyway ends the remedies for later data.
const anyway = ". To go on without it, add `--accept older-backup`"

// meansToGoBack reports whether later data than the source is no reason to ask: the operator has said so, has begun this
// restore before, or replaces the intact data of a declared control plane.
func (r *Restore) meansToGoBack(ctx context.Context) bool {
	u := r.via.Dir.State().Unfinished
	if r.options.DropLater || r.copyOf != "" || r.isSame(u.Restore) {
		return true
	}
	return slices.ContainsFunc(r.via.ControlPlanes(), func(m *reach.Machine) bool {
		isIntact, err := r.hasIntactData(ctx, m)
		if err != nil { // a restore must work without this machine's data
			event.Warn(r.via.Sink, err.Error())
		}
		return isIntact
	})
}

// laterDataRisks returns a risk for each place that has later data than the source.
func (r *Restore) laterDataRisks(ctx context.Context) (risks []plan.Risk, _ error) {
	if r.meansToGoBack(ctx) {
		return nil, nil
	}
	for _, m := range r.via.Former {
		if !r.isForgotten(m) {
			continue
		}
		if err := m.GatherFacts(ctx); err != nil {
			return nil, exit.OnNode(m.Node.Name, err)
		}
		isIntact, err := r.hasIntactData(ctx, m)
		if err != nil {
			event.Warn(r.via.Sink, err.Error())
		}
		if isIntact || err != nil { // data that cannot be examined may be intact
			risks = append(risks, plan.Risk{Name: plan.OlderBackup, Subjects: []string{m.Node.Name},
				Text:   nameAndAddress(m.Node) + " is not in the file, and still has the cluster's data. What was written after the backup is lost",
				Remedy: "to keep that data, " + remedy.Declare(m.Node.Name) + "; then `slipway doctor` says how to go on" + anyway})
		}
	}
	later, err := r.findLaterSnapshot()
	if later != nil {
		risks = append(risks, plan.Risk{Name: plan.OlderBackup, Subjects: []string{later.path},
			Text:   describeLater(later),
			Remedy: "restore that: " + r.command(later).String() + anyway})
	}
	return risks, err
}

// hasIntactData reports whether m has data of the cluster from which etcd can start. It needs m's facts. It fails if
// the data cannot be examined.
func (r *Restore) hasIntactData(ctx context.Context, m *reach.Machine) (bool, error) {
	if m.Facts.Cluster != r.via.Certs.ClusterID() || m.Facts.EtcdData != node.EtcdDataPresent {
		return false, nil
	}
	damage, err := quorum.FindDamage(ctx, r.via, m)
	return err == nil && damage == "", err
}

// isForgotten reports whether the former machine is a control plane that answers, and that the state directory does not
// know. The archive or an etcd member has revealed it.
func (r *Restore) isForgotten(former *reach.Machine) bool {
	isIt := func(n config.Node) bool { return n.Address == former.Node.Address }
	return former.Host != nil && former.Node.Role == config.ControlPlane && !slices.ContainsFunc(r.via.Dir.State().AppliedNodes(), isIt)
}

// findLaterSnapshot returns the latest intact snapshot in the state directory, if it has later data of the cluster than
// the source. The result is closed.
func (r *Restore) findLaterSnapshot() (*source, error) {
	paths, err := snapshots.SinceRestore(r.via)
	for _, path := range paths {
		s, err := openSource(path, nil, maxSnapshotSize(r.via))
		if err != nil { // it could not be restored either
			continue
		}
		if err := s.close(); err != nil || s.revision <= r.source.revision {
			return nil, err
		}
		if guardCluster(s, r.via.Certs, r.via.Dir.Path()) == nil {
			return s, nil
		}
	}
	return nil, err
}

func describeLater(s *source) string {
	return fmt.Sprintf("The snapshot %s has later data, of %s", s.path, s.taken.Local().Format(time.DateTime))
}
