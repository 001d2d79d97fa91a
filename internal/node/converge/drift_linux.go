package converge

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// ErrUnfinished means that a partial state is applied, so the machine cannot be compared.
var ErrUnfinished = errors.New("a change by Slipway is unfinished")

// Drift returns how the machine differs from its last complete state, or nil if it has none. It skips units and images,
// because systemd or containerd may hang. It lists no restarts, and returns [ErrUnfinished] while a partial state is applied.
func Drift(ctx context.Context, m machine.Machine) ([]node.Change, error) {
	s, err := readLast(m)
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	if half, err := unfinished(m, s); err != nil || len(half) > 0 {
		return nil, cmp.Or(err, ErrUnfinished)
	}
	inv, err := inventory.Read(m)
	if err != nil {
		return nil, err
	}
	s.Resources = slices.DeleteFunc(s.Resources, func(r node.Resource) bool { return r.Unit != nil || r.Image != nil })
	p := resource.NewPass(m, inv, s)
	p.Applied = s.Resources
	changes, err := p.Diff(ctx, s)
	return slices.DeleteFunc(changes, func(c node.Change) bool { return c.Action == node.Restart }), err
}
