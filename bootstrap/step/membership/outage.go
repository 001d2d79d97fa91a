package membership

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/plan"
)

// compareStopped finds the changes while no member votes. why is the reason for that. The members that have data start
// first. Control planes without data join afterwards, because their initial flags could create an empty cluster.
func (c *Changes) compareStopped(ctx context.Context, why error) error {
	f := c.fleet
	moved, err := journal.MovedNodes(f)
	if err != nil {
		return err
	}
	moves := slices.ContainsFunc(f.ControlPlanes(), func(m *fleet.Machine) bool { return hasMoved(moved, m) })
	if len(f.Former) > 0 && (!moves || len(c.StillRunning()) > 0) {
		return fleet.UnfitError(f.Former[0].Node.Name,
			"it is out of the file, and of the control planes that are in it none is at work: "+why.Error(),
			"put it back into the file and apply, which mends what can be mended")
	}
	if !moves {
		if err := guardNewcomers(ctx, f, why); err != nil {
			return err
		}
	}
	if c.rebuild, err = findRebuild(ctx, f, moved); err != nil {
		return err
	}
	served, err := f.Dir.Get(journal.ServedFile, new(time.Time))
	served = served || c.rebuild != nil || moves && fleet.HasServed(f)
	if err != nil || !served { // the first apply is unfinished
		return err
	}
	c.joining, c.staleData = map[string]string{}, map[string]bool{}
	for _, m := range f.ControlPlanes() {
		if m != c.Survivor() && (c.rebuild != nil || isEmpty(m)) {
			c.joining[m.Node.Name], c.staleData[m.Node.Name] = "as a new member", m.Facts.Cluster != ""
		}
	}
	if len(c.joining) == len(f.ControlPlanes()) {
		return fleet.UnfitError(fleet.JoinWithAnd(c.Joining()), "the cluster has served, but etcd has no data there",
			"if another control plane has data, bring it back. "+
				"Otherwise slipway restore makes the cluster again from an archive")
	}
	if moves || c.rebuild != nil || len(c.joining) > 0 {
		c.Deferred = why
	}
	return nil
}

func hasMoved(moved map[string]config.Node, m *fleet.Machine) bool {
	_, has := moved[m.Node.Name]
	return has
}

// isEmpty reports whether etcd has never run on m, or Slipway has moved its data aside.
func isEmpty(m *fleet.Machine) bool {
	return m.Facts.EtcdData == node.NoEtcdData || m.Facts.EtcdData == node.EtcdDataAside
}

// AfterOutageStep returns the step that changes etcd's members once this run has started them. It updates their
// addresses, and removes those that join again or have left the file. There is none unless c.Deferred is set.
// The step calls save when etcd has a quorum. save must call [Removal.SaveApplied], and update the cluster's record.
func (c *Changes) AfterOutageStep(save func(context.Context) error) []plan.Step {
	const does = "with a quorum and after a snapshot, etcd learns new addresses and removes members that have no data"
	return step.If(c.Deferred != nil, step.New("members", does, func(ctx context.Context) error {
		if err := waitForQuorum(ctx, c.fleet); err != nil {
			return err
		}
		c.Deferred, c.rebuild = nil, nil
		if err := save(ctx); err != nil {
			return err
		}
		if _, err := snapshots.Require(ctx, c.fleet, snapshots.BeforeMembers); err != nil {
			return err
		}
		if err := c.updatePeerURLs(ctx); err != nil {
			return err
		}
		for _, m := range c.fleet.AllControlPlanes() {
			if c.Joins(m) || !c.fleet.Declares(m.Node.Name) {
				if err := c.removeMember(ctx, m, event.On(c.fleet.Sink, m.Node.Name, "members")); err != nil {
					return fleet.NodeError(m.Node.Name, err)
				}
			}
		}
		return nil
	}))
}

// waitForQuorum waits until a member votes. It returns an [*quorum.LostError] as soon as a member shows that
// too few voters have data.
func waitForQuorum(ctx context.Context, f *fleet.Fleet) error {
	return f.RunStage("quorum", func(sink event.Sink) error {
		ctx, cancel := f.WithTimeout(ctx)
		defer cancel()
		var lost error
		err := wait.Wait(ctx, sink, wait.Condition{Name: "etcd has a quorum", Test: func(ctx context.Context) error {
			client, _, err := votingClient(ctx, f)
			if err == nil {
				return client.Close()
			}
			found := quorum.Check(ctx, f, quorum.ExplainMissingData)
			if errors.As(found, new(*quorum.LostError)) {
				lost = found
				cancel()
			}
			return err
		}})
		return cmp.Or(lost, err)
	})
}
