package drill

import (
	"context"
	"errors"
	"time"

	"github.com/slipway/slipway/bootstrap/apply"
	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/maintenance"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/wait"
)

// guardHealthy refuses an unhealthy cluster: it might not survive the drill, and the report would blame the drill for
// earlier faults.
func guardHealthy(ctx context.Context, f *fleet.Fleet) error {
	if err := quorum.Guard(ctx, f); err != nil {
		return err
	}
	return f.RunParallelStage("health", f.ControlPlanes(), func(m *fleet.Machine, sink event.Sink) error {
		ctx, cancel := context.WithTimeout(ctx, time.Minute) // one that an earlier drill cut off needs a moment
		defer cancel()
		if err := wait.Wait(ctx, sink, m.ReadyConditions()...); err != nil {
			return fleet.UnfitError(m.Node.Name, err.Error(), "a drill breaks only what is whole: slipway status tells what is wrong")
		}
		return nil
	})
}

// guardInService returns an error if a control plane is out for maintenance. It may be switched off at any moment.
func guardInService(ctx context.Context, f *fleet.Fleet) error {
	r, err := maintenance.Load(ctx, f)
	if err != nil {
		return err
	}
	for _, n := range f.Cluster.ControlPlanes() {
		if a, away := r.Away[n.Name]; away {
			return fleet.UnfitError(n.Name, "it is "+a.String(),
				"bring it back first: "+f.CommandLine("node in "+n.Name))
		}
	}
	return nil
}

// guardAsDeclared refuses a cluster that differs from its file. A drill that ends with an apply or a restore would make
// those changes, too, and nobody has agreed to them.
func guardAsDeclared(ctx context.Context, d *drilling) error {
	planner := d.fleet.Fork(d.fleet.Sink)
	defer planner.Disconnect()
	p, err := apply.Operation(apply.Options{DryRun: true}).Prepare(ctx, planner)
	if err != nil {
		return err
	}
	if !p.Changes.Empty() {
		return errors.New("the cluster is not what its file says, and a drill changes nothing but what it breaks: " +
			"slipway plan shows how they differ, slipway apply makes them agree")
	}
	return nil
}
