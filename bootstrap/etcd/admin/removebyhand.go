package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/declaration"
	"github.com/slipway/slipway/bootstrap/state/lock"
	"github.com/slipway/slipway/bootstrap/state/record"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/check/status"
	"github.com/slipway/slipway/internal/client/kube"
	"github.com/slipway/slipway/internal/config"
)

// byHand is the [removeMode] on a control plane of a cluster made by hand. It also takes a dead control plane out of
// the cluster.
type byHand struct{ fleet *fleet.Fleet }

// find also returns a control plane whose member an interrupted run has removed already.
func (h byHand) find(q *quorum.Members, nameOrID string) (*quorum.Member, error) {
	e, err := q.Find(nameOrID)
	if err == nil || q.From == nil {
		return e, err
	}
	for _, e := range q.All {
		if e.ID == 0 && e.NodeName() == nameOrID && nameOrID != h.fleet.LocalNode {
			return e, nil
		}
	}
	return nil, err
}

func (byHand) healthyRemedy() string {
	return "slipway reset on that machine takes it out of the cluster in order; --force removes it all the same"
}

// addRemoval changes the declaration last, so that an interrupted removal can be resumed.
func (h byHand) addRemoval(q *quorum.Members, e *quorum.Member, p *MembershipPlan) {
	var peers []*kube.Client
	p.Peers = func(ctx context.Context) (_ []*kube.Client, err error) {
		peers, err = lock.PeerAPIs(ctx, h.fleet, otherVoters(q, e))
		return peers, err
	}
	p.Steps = append(p.Steps, step.New("remove", "its member leaves etcd, and a dead machine the cluster", func(ctx context.Context) error {
		if err := removeMember(ctx, h.fleet, q, e, peers[0], record.Amendment{Removed: e.NodeName()}); err != nil || e.Machine == nil {
			return err
		}
		if !e.Healthy() {
			return removeDeadNode(ctx, h.fleet, e, peers[0], &p.Value)
		}
		p.Value.Notes = append(p.Value.Notes, "Run slipway reset on "+e.NodeName()+
			": its etcd does not start any more, and its Node and its place among the control planes go with that.")
		return nil
	}, e.NodeName())...)
}

// otherVoters returns the nodes of the healthy voters without e.
func otherVoters(q *quorum.Members, e *quorum.Member) (out []config.Node) {
	for _, w := range q.HealthyVoters() {
		if w.Machine != nil && w != e {
			out = append(out, w.Machine.Node)
		}
	}
	return out
}

// removeDeadNode deletes the Node of a dead control plane, and removes it from the declaration.
func removeDeadNode(ctx context.Context, f *fleet.Fleet, e *quorum.Member, left *kube.Client, out *status.MembershipChange) error {
	m := e.Machine
	err := f.RunStage("node", func(sink event.Sink) error { return fleet.RemoveDeadNode(ctx, f, left, m, sink) })
	if errors.As(err, new(*fleet.AliveError)) {
		out.Notes = append(out.Notes,
			fmt.Sprintf("The kubelet of %s is at work, so its Node stays: run slipway reset there, "+
				"which takes it out of the cluster, too.", m.Node.Name))
		return nil
	}
	if err != nil {
		return err
	}
	out.Notes = append(out.Notes,
		"Should "+m.Node.Name+
			" ever start again it must not reach the others: it still has its kubelet, "+
			"and what could hold the cluster's address. Keep it off the network until slipway reset --force has run "+
			"on it, or install it anew.")
	return f.RunStage("declaration", func(event.Sink) error { return declaration.RemoveNode(ctx, f, left, m.Node.Name) })
}
