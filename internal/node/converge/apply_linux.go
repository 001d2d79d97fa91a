package converge

import (
	"context"
	"fmt"
	"runtime"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// apply deletes orphans and makes resources, in order.
func apply(ctx context.Context, m machine.Machine, inv *inventory.Inventory, s node.State, total int) error {
	p := newPass(m, inv, s)
	defer p.ResetImages()
	done := 0
	report := func(id node.ResourceID, a node.Action, reason string) {
		done++
		p.Emit(event.Event{
			Kind: event.Changed, Subject: string(id), Message: strings.TrimSuffix(string(a)+": "+reason, ": "),
			Done: int64(done), Total: int64(max(done, total)),
		})
	}
	orphans := inv.Orphans(s)
	if err := deleteOrphans(ctx, p, orphans, report, func(e *inventory.Entry) bool { return e.ID.Kind() != node.KindImage }); err != nil {
		return err
	}
	for _, batch := range batches(s.Resources) {
		if err := applyBatch(ctx, p, batch, report); err != nil {
			return err
		}
	}
	// Images last: what ran from them until now has been replaced.
	return deleteOrphans(ctx, p, orphans, report, func(e *inventory.Entry) bool { return e.ID.Kind() == node.KindImage })
}

// batches cuts resources into runs that are applied together: neighbouring binaries, because
// unpacking is slow, and neighbouring images, because their shared layers are then read once.
func batches(rs []node.Resource) (out [][]node.Resource) {
	for i, r := range rs {
		if i > 0 && (r.Binary != nil && rs[i-1].Binary != nil || r.Image != nil && rs[i-1].Image != nil) {
			out[len(out)-1] = append(out[len(out)-1], r)
			continue
		}
		out = append(out, []node.Resource{r})
	}
	return out
}

// applyBatch compares again, for what was applied before may have changed the outcome.
func applyBatch(
	ctx context.Context, p *resource.Pass, batch []node.Resource, report func(node.ResourceID, node.Action, string),
) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	changes, err := p.Diff(ctx, node.State{Resources: batch})
	if err != nil || len(changes) == 0 {
		return err
	}
	if batch[0].Image != nil {
		if err := p.ImportImages(ctx, changes); err != nil {
			return err
		}
	} else {
		work, ctx := errgroup.WithContext(ctx)
		work.SetLimit(runtime.NumCPU())
		for _, c := range changes {
			work.Go(func() error {
				defer exit.OnPanic()
				return p.Apply(ctx, c.ID)
			})
		}
		if err := work.Wait(); err != nil {
			return err
		}
	}
	for _, c := range changes {
		report(c.ID, c.Action, c.Reason)
	}
	return nil
}

func deleteOrphans(
	ctx context.Context, p *resource.Pass, orphans []*inventory.Entry,
	report func(node.ResourceID, node.Action, string), pick func(*inventory.Entry) bool,
) error {
	deleted, reload := false, false
	for _, e := range orphans {
		if !pick(e) {
			continue
		}
		gone, err := p.Remove(ctx, e)
		if err != nil {
			return fmt.Errorf("delete %s: %w", e.ID, err)
		}
		if gone {
			p.Inventory.Drop(e.ID)
			report(e.ID, node.Delete, "no longer wanted")
			deleted = true
			reload = reload || e.ID.IsFileWithPrefix(layout.Units+"/")
		}
	}
	if !deleted {
		return nil
	}
	if reload {
		if err := p.ReloadUnits(ctx); err != nil {
			return err
		}
	}
	return inventory.Write(p.Machine, p.Inventory)
}
