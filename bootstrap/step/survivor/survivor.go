// Package survivor continues etcd from the data of one member, the survivor. A recovery does that after the quorum is
// lost, and an apply after most members have changed their addresses. The caller chooses the survivor, records that
// choice, stops the survivor's etcd before [Steps], and starts it afterwards.
package survivor

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/client/agent"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/call"
	"github.com/slipway/slipway/internal/plan"
)

// Snapshot saves the survivor's data in the state directory, and returns the path. The member need not run.
func Snapshot(ctx context.Context, via *reach.Reach, survivor *reach.Machine, sink event.Sink) (string, error) {
	path, err := snapshots.NewPath(via, time.Now(), snapshots.BeforeRecover)
	if err != nil {
		return "", err
	}
	taken, err := snapshots.FromDisk(ctx, via, survivor, path)
	if err != nil {
		return "", err
	}
	sink.Emit(event.Event{Kind: event.Changed, Node: survivor.Node.Name, Subject: "snapshot",
		Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
	return path, nil
}

// Origin returns the ID that marks the survivor's new data, and the revision at which that begins. It must return the same
// in every run of one rebuild. It is called right before the data changes.
type Origin func(context.Context) (id string, revision int64, err error)

// Steps returns the steps that make the survivor the only member of etcd. The other members move their data aside first,
// so that they cannot serve beside it. Nothing is deleted, and each step can be repeated.
func Steps(via *reach.Reach, survivor *reach.Machine, members []*reach.Machine, origin Origin) []plan.Step {
	others := slices.DeleteFunc(slices.Clone(members), func(m *reach.Machine) bool { return m == survivor })
	return slices.Concat(
		step.OnMachines(via, "fence", "etcd and API server stop, and the data is moved aside", others,
			func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
				return quorum.MoveDataAside(ctx, via, m, sink)
			}),
		step.OnMachines(via, "recover", "its member becomes the only one", []*reach.Machine{survivor},
			func(ctx context.Context, m *reach.Machine, sink event.Sink) error {
				id, revision, err := origin(ctx)
				if err == nil {
					err = agent.Run(ctx, m.Agent, call.RecoverEtcd, node.EtcdRecoverRequest{ID: id, Member: m.Node.Name, Revision: revision}, sink)
				}
				return ExplainLoss(ctx, via, m, err)
			}),
	)
}

// ExplainLoss adds the way on to err, the error of a step on the survivor, if that machine has died or its data is
// damaged. The other members have no data by then, so neither an apply nor a recovery could go on.
func ExplainLoss(ctx context.Context, via *reach.Reach, survivor *reach.Machine, err error) error {
	if err == nil || ctx.Err() != nil {
		return err
	}
	if survivor.Node.Name != via.LocalNode && !survivor.ProbeAgain(ctx).Runs() {
		died := slices.DeleteFunc(quorum.Reached(via), func(m *reach.Machine) bool { return m == survivor || m.ProbeAgain(ctx).Runs() })
		return exit.Wrap(err).WithRemedy(quorum.RestoreRemedy(ctx, via, append(died, survivor)...))
	}
	if found, _ := agent.Ask(ctx, survivor.Agent, call.CheckEtcd, call.None{}); found.Broken != "" { // if it cannot tell, err stands
		return exit.Wrap(err).WithRemedy(quorum.RestoreRemedy(ctx, via))
	}
	return err
}
