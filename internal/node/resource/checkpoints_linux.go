package resource

import (
	"context"
	"maps"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// staleCheckpoints returns the paths of the unit's checkpoints that were written for other settings.
func (u unit) staleCheckpoints(p *Pass) []string {
	e := p.Inventory.Entry(u.id())
	if e == nil {
		return nil
	}
	all := slices.Sorted(maps.Keys(u.Checkpoints))
	return slices.DeleteFunc(all, func(path string) bool { return e.Checkpoints[path] == u.Checkpoints[path] })
}

// claimCheckpoints records the checkpoints that another tool's unit has left. A takeover keeps the settings, so it also
// keeps the checkpoints of settings that have a digest. All others count as stale.
func (u unit) claimCheckpoints(p *Pass, e *inventory.Entry) {
	e.Checkpoints = map[string]string{}
	for path, digest := range u.Checkpoints {
		if _, err := os.Lstat(p.Path(path)); err == nil && (!p.taking || digest == "") {
			digest = "unknown"
		}
		if digest != "" {
			e.Checkpoints[path] = digest
		}
	}
}

// deleteStaleCheckpoints stops the unit if it has stale checkpoints, and deletes them. The caller must start the unit.
func (u unit) deleteStaleCheckpoints(ctx context.Context, p *Pass) error {
	stale := u.staleCheckpoints(p)
	if len(stale) == 0 {
		return nil
	}
	if _, err := machine.Output(ctx, nil, "systemctl", "stop", "--", u.Name); err != nil {
		return err
	}
	for _, path := range stale {
		if err := durable.Remove(p.Path(path)); err != nil {
			return err
		}
	}
	p.Inventory.Entry(u.id()).Checkpoints = u.Checkpoints
	return inventory.Write(p.Machine, p.Inventory)
}
