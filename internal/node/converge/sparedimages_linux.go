package converge

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// DeleteSparedImages deletes the images in [node.State.Spared] of the last complete state, except those that the user
// added. It locks the machine, and is idempotent.
func DeleteSparedImages(ctx context.Context, m machine.Machine) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	s, err := readLast(m)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(s.Spared) == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	inv, err := inventory.Read(m)
	if err != nil {
		return err
	}
	spared := s.Spared
	// The user's images stay spared, because an upgrade by hand asks no question.
	s.Spared = slices.DeleteFunc(slices.Clone(spared),
		func(id node.ResourceID) bool { _, user := node.UserImage(id); return !user })
	p := resource.NewPass(m, inv, s)
	report := func(id node.ResourceID, a node.Action, reason string) {
		p.Emit(event.Event{Kind: event.Changed, Subject: string(id), Message: string(a) + ": " + reason})
	}
	err = deleteOrphans(ctx, p, inv.Orphans(s), report, func(e *inventory.Entry) bool {
		return e.ID.Kind() == node.KindImage && slices.Contains(spared, e.ID)
	})
	if err != nil {
		return err
	}
	return writeLast(m, s)
}
