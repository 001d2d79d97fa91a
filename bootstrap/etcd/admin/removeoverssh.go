package admin

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
)

// overSSH is the [removeMode] with a cluster file. It changes only etcd: the node stays declared.
type overSSH struct{ fleet *fleet.Fleet }

func (overSSH) find(q *quorum.Members, nameOrID string) (*quorum.Member, error) {
	return q.Find(nameOrID)
}

func (overSSH) healthyRemedy() string { return "--force removes it all the same" }

func (s overSSH) addRemoval(q *quorum.Members, e *quorum.Member, p *MembershipPlan) {
	p.Steps = append(p.Steps, step.New("remove", "its member leaves etcd", func(ctx context.Context) error {
		if err := removeMember(ctx, s.fleet, q, e, nil, record.Amendment{}); err != nil || e.Machine == nil {
			return err
		}
		p.Value.Notes = append(p.Value.Notes, fmt.Sprintf("%s still declares %s a control plane. To give it a new member: %s",
			s.fleet.Cluster.File, e.NodeName(), s.fleet.CommandLine("apply")))
		return nil
	}, e.NodeName())...)
}
