package backup

import (
	"context"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/event"
)

// CreateRequested makes a backup on the local control plane at once: see [schedule.Runner.BackupNow]. slipway is this
// program's version.
func CreateRequested(ctx context.Context, slipway string, sink event.Sink) (*schedule.Run, error) {
	return turnFilesHere().inTurn(ctx, schedule.KindBackup, func(m *schedule.Runner) (*schedule.Run, error) {
		m.Slipway, m.Sink = slipway, sink
		return m.BackupNow(ctx)
	})
}
