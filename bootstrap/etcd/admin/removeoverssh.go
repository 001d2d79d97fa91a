package admin

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/internal/check/status"
)

// overSSH is the [removeMode] with a cluster file. It changes only etcd: the node stays declared.
type overSSH struct{ fleet *fleet.Fleet }

func (overSSH) find(q *Members, nameOrID string) (*Member, error) { return q.find(nameOrID) }

func (overSSH) healthyRemedy() string { return "--force removes it all the same" }

func (s overSSH) remove(
	ctx context.Context, q *Members, e *Member, opts RemoveOptions, out *status.MembershipChange,
) (err error) {
	if out.Snapshot, err = snapshotBeforeRemove(ctx, s.fleet, q, e, opts); err != nil {
		return err
	}
	return lock.WithCluster(ctx, s.fleet, "etcd remove", func(ctx context.Context) error {
		if err := removeMember(ctx, s.fleet, q, e, nil, record.Amendment{}); err != nil || e.Machine == nil {
			return err
		}
		out.Notes = append(out.Notes,
			fmt.Sprintf("%s still declares %s a control plane. Its etcd cannot start with the data that it has, "+
				"since that is of a removed member.", s.fleet.Cluster.File, e.name()))
		return nil
	})
}
