package drill

import (
	"context"
	"errors"
	"fmt"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/maintain"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/drill/report"
	"github.com/slipway/slipway/internal/drill/traffic"
)

// Maintain reboots all machines while test traffic and a replicated StatefulSet run. It refuses an unhealthy cluster,
// and one with a machine that is out. withoutGate is [maintain.Options.WithoutGate]. If it is interrupted, the
// maintenance stays unfinished.
func Maintain(ctx context.Context, f *fleet.Fleet, o Options, withoutGate bool) (*report.Report, error) {
	if err := connect(ctx, f); err != nil {
		return nil, err
	}
	if c := f.Cluster; len(c.ControlPlanes()) < 3 || len(c.Workers()) < traffic.DatabaseReplicas || c.Volumes.Disabled {
		return nil, c.Refuse(config.Objection{At: c.Places.Cluster, Summary: "Too small for this drill",
			Detail: "The drill maintain needs three control planes, three workers and local volumes."})
	}
	if err := errors.Join(guardVersionChange(f), guardHealthy(ctx, f)); err != nil {
		return nil, err
	}
	if err := guardInService(ctx, f, f.Cluster.Nodes); err != nil {
		return nil, err
	}
	m, err := maintain.PlanMaintain(ctx, f, maintain.Options{
		Reboot: maintain.Always, Again: true, WithoutGate: withoutGate,
	})
	if err != nil {
		return nil, err
	}
	result := &report.Database{Replicas: traffic.DatabaseReplicas}
	return underLoad(ctx, f, o, report.Report{Drill: "maintain", Database: result}, scenario{
		choose: refuseLoadThroughNode, noBudget: true,
		extraLoad: func(ctx context.Context, d *drilling) (func(context.Context), error) {
			return startDatabase(ctx, d, result)
		},
		run: func(ctx context.Context, _ *drilling) error { return m.Run(ctx) },
	})
}

func refuseLoadThroughNode(ctx context.Context, d *drilling) error {
	if via := d.loadNode(ctx); via != "" {
		return exit.New(exit.Input, fmt.Sprintf("the load would go through %s, which reboots", via),
			"run the drill on a computer that reaches the cluster's endpoint")
	}
	return nil
}

// startDatabase creates the StatefulSet and waits until it is ready. It returns the load that follows its pods into
// result.
func startDatabase(ctx context.Context, d *drilling, result *report.Database) (func(context.Context), error) {
	client, err := d.fleet.AnyAPI(ctx)
	if err != nil {
		return nil, err
	}
	database, err := traffic.CreateDatabase(ctx, client.Typed, d.access, d.canary.image, components.VolumesClass)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context) { database.Follow(ctx, d.rec, result) },
		wait.Wait(ctx, event.Discard, wait.Condition{Name: "the StatefulSet is ready", Test: database.CheckReady})
}
