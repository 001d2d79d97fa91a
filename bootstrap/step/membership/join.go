package membership

import (
	"context"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/install"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
)

// joinMember makes m a control plane of a cluster that serves. Its etcd member is added as a learner, the machine
// starts, and the member gets its vote when it has caught up. An interruption before the vote does not change the
// quorum of the others.
func (c *Changes) joinMember(ctx context.Context, in *components.Input, m *fleet.Machine, sink event.Sink) error {
	if c.staleData[m.Node.Name] {
		if err := quorum.MoveDataAside(ctx, c.fleet, m, sink); err != nil {
			return err
		}
	}
	connect := func(ctx context.Context) (*etcd.Client, []etcd.Member, error) { return votingClient(ctx, c.fleet) }
	id, err := AddLearner(ctx, c.fleet, in, m, connect, sink)
	if err != nil {
		return err
	}
	if votes, err := StartAndPromote(ctx, c.fleet, m, id, connect, sink); err != nil {
		return stuckMemberError(m.Node.Name, votes, err)
	}
	waiting, cancel := c.fleet.WithTimeout(ctx)
	defer cancel()
	return wait.Wait(waiting, sink, append(m.ReadyConditions(), install.JoinedCondition(c.fleet, m.Node.Name, m.CheckNodeReady))...)
}

// stuckMemberError returns the error about a control plane that joined etcd, but did not become ready.
func stuckMemberError(name string, votes bool, err error) error {
	if votes {
		return exit.Errorf(exit.Failed, "%s has its vote in etcd and counts for the quorum, but it did not become ready: %w",
			name, err).WithNode(name).WithRemedy("repair the machine and apply again, which continues with it. " +
			"Do not switch it off: etcd counts on it. To remove it instead, take it out of the file and apply")
	}
	return exit.Errorf(exit.Failed, "%s has no vote in etcd yet, and does not count for the quorum: %w",
		name, err).WithNode(name).WithRemedy("repair the machine and apply again, which continues with it; " +
		"or take it out of the file and apply, which removes it from etcd")
}
