package membership

import (
	"context"
	"errors"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/client/etcd"
)

// startAndVote runs start and vote at the same time, because each waits for the other. The error is a stuckMemberError,
// which knows whether the member has its vote: from then on it counts for the quorum.
func startAndVote(ctx context.Context, name string, start, vote func(context.Context) error) error {
	votes := false
	g, within := errgroup.WithContext(ctx)
	g.Go(func() error {
		defer exit.OnPanic()
		return start(within)
	})
	g.Go(func() error {
		defer exit.OnPanic()
		err := vote(within)
		votes = err == nil
		return err
	})
	if err := g.Wait(); err != nil {
		return stuckMemberError(name, votes, err)
	}
	return nil
}

// Promote waits until the learner on m has caught up, and gives it its vote. connect returns a client of a member that votes.
func Promote(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, id uint64, sink event.Sink, connect func(context.Context) (*etcd.Client, []etcd.Member, error)) error {
	ctx, cancel := f.Within(ctx)
	defer cancel()
	return wait.Wait(ctx, sink, wait.Condition{Name: "etcd member has caught up", Node: m.Node.Name, Test: func(ctx context.Context) error {
		if err := m.FollowsLeader(ctx); err != nil {
			return err
		}
		client, _, err := connect(ctx)
		if err != nil {
			return err
		}
		return errors.Join(client.Promote(ctx, id), client.Close())
	}})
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
