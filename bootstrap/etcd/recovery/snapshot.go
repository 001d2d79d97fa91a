package recovery

import (
	"context"
	"fmt"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/snapshots"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
)

// snapshotSurvivor saves a snapshot of the survivor's data in the state directory. If that fails, the recovery goes on:
// the data itself is kept on the survivor, too.
func snapshotSurvivor(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, p *journal.Recovery) error {
	return f.RunStage("snapshot", func(sink event.Sink) error {
		path, err := snapshots.NewPath(f, time.Now(), snapshots.BeforeRecover)
		if err != nil {
			return err
		}
		taken, err := snapshots.FromDisk(ctx, m, path)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err != nil {
			fleet.Warn(sink, fmt.Sprintf("no snapshot of what %s has: %v; its data is moved aside there", m.Node.Name, err))
			return nil
		}
		p.Snapshot = path
		sink.Emit(event.Event{Kind: event.Changed, Node: m.Node.Name, Subject: "snapshot",
			Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		return nil
	})
}
