package quorum

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
)

// MountHint begins the remedy for missing etcd data: it tells the user to mount the data disk. It ends with a space.
const MountHint = "mount the disk that belongs at " + layout.Etcd + "; etcd then starts by itself within minutes. "

// MoveDataAside stops etcd and the API server on m, and moves the data of its removed member to another directory: etcd
// refuses to start from it. Nothing is deleted.
func MoveDataAside(ctx context.Context, f *fleet.Fleet, m *fleet.Machine, sink event.Sink) error {
	if err := m.StopPods(ctx, sink, "etcd", layout.APIServer); err != nil {
		return err
	}
	to, err := m.Agent.MoveEtcdDataAside(ctx)
	if err == nil && to != "" {
		fleet.Warn(sink, "the data that its etcd member had was moved to "+to+": delete it when it is not wanted any more")
	}
	return err
}
