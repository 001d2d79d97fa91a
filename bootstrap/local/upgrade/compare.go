package upgrade

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/local/join"
	"github.com/slipway/slipway/bootstrap/state/desired"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/state/keys"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
)

// compareSelf opens the bundle, checks this machine, and computes its changes for the new version. It returns the
// input of the desired state and the preflight warnings.
func compareSelf(ctx context.Context, f *fleet.Fleet) (in *components.Input, warnings []string, err error) {
	if err := f.OpenBundle(); err != nil {
		return nil, nil, err
	}
	self := f.Machines[:1]
	m := self[0]
	if err := f.RunParallelStage("facts", self, func(*fleet.Machine, event.Sink) error { return m.GatherFacts(ctx) }); err != nil {
		return nil, nil, err
	}
	if err := lock.GuardFacts(f, false); err != nil {
		return nil, nil, err
	}
	if m.Facts.Cluster != f.Certs.ClusterID() {
		return nil, nil, fleet.UnfitError(m.Node.Name,
			"this machine is no longer what it was made: its inventory does not know the cluster",
			"slipway reset, then join it again")
	}
	if warnings, err = fleet.Preflight(f, self); err != nil {
		return nil, nil, err
	}
	if in, err = desired.Read(ctx, f, membership.Entries{}); err != nil {
		return nil, nil, err
	}
	if in.Joined = m.Node.Role == config.Worker; !in.Joined {
		if err := prepareControlPlane(ctx, f, in, m); err != nil {
			return nil, nil, err
		}
	}
	return in, warnings, f.RunParallelStage("diff", self, func(*fleet.Machine, event.Sink) error {
		err := desired.Compare(ctx, in, m)
		spareImages(m)
		return err
	})
}

// prepareControlPlane issues the certificates that m lacks, and adds to in the entry that its etcd member has started
// with. Control planes that joined later are no reason to restart the member.
func prepareControlPlane(ctx context.Context, f *fleet.Fleet, in *components.Input, m *fleet.Machine) error {
	was, found, err := membership.ReadEntry(ctx, f, m)
	if err != nil {
		return err
	}
	if !found { // an interrupted run has stopped etcd
		if _, err := f.Dir.Get(journal.MembersFile, &in.Members); err != nil {
			return err
		}
	}
	if found && was != in.EtcdEntry(m.Node) {
		in.Members[m.Node.Name] = was
	}
	if err := keys.KeepDeployed(ctx, f); err != nil {
		return err
	}
	return join.EnsureNodeCerts(f, m.Node)
}
