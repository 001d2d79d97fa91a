package drill

import (
	"context"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/restore"
	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/drill/report"
)

// EtcdRestore takes a snapshot under load, lets clients write for o.Duration, and restores it. The snapshot stays in the
// state directory: if the drill is killed while it restores, slipway restore finishes with it.
func EtcdRestore(ctx context.Context, f *fleet.Fleet, o Options) (*report.Report, error) {
	return drillEtcd(ctx, f, report.Report{Drill: "etcd-restore"}, 1, o, scenario{choose: guardAsDeclared, run: restoreSnapshot})
}

func restoreSnapshot(ctx context.Context, d *drilling) error {
	// The member that gives the snapshot answers a linearizable read first: it has everything that was acknowledged until now.
	kept := time.Now()
	source := d.fleet.Fork(d.fleet.Sink)
	defer source.Disconnect()
	taken, err := snapshots.Save(ctx, source, snapshots.Options{})
	if err != nil {
		return err
	}
	if err := passTime(ctx, d.fleet, "write on", d.Duration); err != nil {
		return err
	}
	target := d.fleet.Fork(event.SinkFunc(func(e event.Event) {
		switch {
		case e.Node != "" || e.Subject != "":
		case e.Stage == "stop" && e.Kind == event.Started:
			d.rec.RecordFault("etcd went back to a snapshot", false, fleet.Names(d.fleet.ControlPlanes())...)
		case e.Stage == "stop-etcd" && e.Kind == event.Done:
			d.api.ExpectRestore(kept) // no API server answers now
		}
		d.fleet.Sink.Emit(e)
	}))
	defer target.Disconnect()
	p, err := restore.Operation(restore.Options{Path: taken.Path}).Prepare(ctx, target)
	if err != nil {
		return err
	}
	// An interruption from here on would leave the cluster half restored: finish first.
	after := context.WithoutCancel(ctx)
	if err := p.Run(after, operation.Consent{Yes: true}); err != nil {
		return err
	}
	return d.waitHealthy(after, d.fleet.ControlPlanes())
}
