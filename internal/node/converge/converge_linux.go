// Package converge makes a machine match a [node.State]. [Diff] returns the differences, and [Converge] removes them.
package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/wait"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/internal/node/stores"
)

// Converge changes the machine until it matches s. It deletes Slipway's resources that s no longer has, applies the
// resources of s in order, and fails if a second diff still finds differences.
//
// It locks the machine. It can be killed at any point, and a second call finishes the work. It refuses a machine of
// another cluster or node before changing anything.
func Converge(ctx context.Context, m machine.Machine, s node.State) error {
	s, err := keepHost(m, s)
	if err != nil {
		return err
	}
	if s.Partial {
		return converge(ctx, m, s, hooks{before: func(*inventory.Inventory, []node.Change) error { return beginPart(m) }})
	}
	return converge(ctx, m, s, hooks{after: func() error { return commitState(ctx, m, s) }})
}

// hooks are optional steps of [converge]. They run under the machine's lock.
type hooks struct {
	before func(*inventory.Inventory, []node.Change) error // before the first change; it may edit the inventory
	after  func() error                                    // once the machine matches the state
}

// converge is [Converge] with hooks.
func converge(ctx context.Context, m machine.Machine, s node.State, h hooks) error {
	if err := s.Validate(); err != nil {
		return err
	}
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	inv, err := inventory.Read(m)
	if err != nil {
		return err
	}
	if err := inv.Owner().Admit(s.Owner()); err != nil {
		return err
	}
	damaged, err := stores.Find(ctx, m, stores.Own)
	if err != nil {
		return err
	}
	if err := stores.MoveAside(ctx, m, damaged); err != nil {
		return err
	}
	changes, err := diff(ctx, m, inv, s)
	if err != nil {
		return err
	}
	if h.before != nil {
		if err := h.before(inv, changes); err != nil {
			return err
		}
	}
	if err := claim(ctx, m, inv, s, changes); err != nil {
		return err
	}
	if err := apply(ctx, m, inv, s, len(changes)); err != nil {
		return err
	}
	if err := verify(ctx, m, inv, s); err != nil {
		return err
	}
	if h.after != nil {
		if err := h.after(); err != nil {
			return err
		}
	}
	if !s.Partial { // no restore is between its two calls then
		if err := etcddata.DeletePrepared(m); err != nil {
			return err
		}
	}
	return dropBlobs(m, s)
}

// claim enters all resources in the inventory before any is changed. It also forgets the inputs of units that are about
// to change, so that the next run restarts those units after a crash.
func claim(ctx context.Context, m machine.Machine, inv *inventory.Inventory, s node.State, changes []node.Change) error {
	p := resource.NewPass(m, inv, s)
	inv.Cluster, inv.ClusterName, inv.Node = s.Cluster, cmp.Or(s.ClusterName, inv.ClusterName), s.Node
	if inv.Found == nil {
		inv.Found = inventory.RecordBaseline(m)
		if s.TakeOver {
			inventory.Inherit(m, inv.Found)
			if err := inventory.BackUpKubeadmFiles(m, s.Cluster); err != nil {
				return err
			}
			if err := inventory.ForgetHandOver(m); err != nil {
				return err
			}
		}
	}
	for _, r := range s.Resources {
		e := inv.Entry(r.ID())
		switch {
		case e == nil:
			if s.TakeOver && r.ID() == node.KindFile.ID(layout.ContainerdConf) {
				if err := inventory.RetireDropIns(m); err != nil {
					return err
				}
			}
			if s.TakeOver {
				if err := keepLimits(m, r); err != nil {
					return err
				}
			}
			e = &inventory.Entry{ID: r.ID()}
			if err := p.SaveOriginal(ctx, r, e); err != nil {
				return err
			}
			inv.Entries = append(inv.Entries, e)
		case e.Implied:
			e.Implied = false
		}
		e.Host = r.IsHost() || e.Host && s.Partial // the end of a host setting is tried with a partial state
		inv.MarkMade(m, r)                         // a run that was cut off may have made it
	}
	for _, c := range changes {
		for _, e := range inv.Entries {
			if _, isInput := e.Inputs[c.ID]; isInput && !c.OnlyAtBoot() {
				e.Inputs[c.ID] = "" // the ID stays, so that the unit also restarts if it loses this input
			}
		}
	}
	return inventory.Write(m, inv)
}

// rewriteTime is more than a program takes to write a small file in place.
const rewriteTime = time.Second

// verify diffs once more, and fails if anything differs twice. A program that has just started may rewrite a file
// with the same content, which leaves it empty for a moment. The kubelet does that with logind's settings.
func verify(ctx context.Context, m machine.Machine, inv *inventory.Inventory, s node.State) error {
	left, err := diff(ctx, m, inv, s)
	if err == nil && len(left) > 0 {
		if err := wait.Sleep(ctx, rewriteTime); err != nil {
			return err
		}
		left, err = diff(ctx, m, inv, s)
	}
	if err := errors.Join(err, inventory.Write(m, inv)); err != nil {
		return err
	}
	if len(left) == 0 {
		return nil
	}
	var what []string
	for _, c := range left {
		what = append(what, strings.TrimSuffix(fmt.Sprintf("%s (%s: %s", c.ID, c.Action, c.Reason), ": ")+")")
	}
	return fmt.Errorf("did not converge: %s", strings.Join(what, ", "))
}

// dropBlobs removes what was only sent to be unpacked.
func dropBlobs(m machine.Machine, s node.State) error {
	var errs []error
	for _, r := range s.Resources {
		for _, b := range r.Blobs() {
			errs = append(errs, m.Blobs().Remove(b.Digest))
		}
	}
	return errors.Join(errs...)
}

// apply deletes orphans and makes resources, in order.
func apply(ctx context.Context, m machine.Machine, inv *inventory.Inventory, s node.State, total int) error {
	p := newPass(m, inv, s)
	defer p.ResetImages()
	done := 0
	report := func(id node.ResourceID, a node.Action, reason string) {
		done++
		p.Emit(event.Event{
			Kind: event.Changed, Minor: true, Subject: string(id), Message: strings.TrimSuffix(string(a)+": "+reason, ": "),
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

// keepHost returns s with the host resources of the machine's last complete state, if [node.State.KeepsHost] is set.
func keepHost(m machine.Machine, s node.State) (node.State, error) {
	if !s.KeepsHost {
		return s, nil
	}
	last, err := readLast(m)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, fmt.Errorf("%w; it lists what host blocks have set here. If there were none, delete it", err)
	}
	return s.WithHost(slices.DeleteFunc(last.Resources, func(r node.Resource) bool { return !r.IsHost() }))
}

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
		p.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: string(id), Message: string(a) + ": " + reason})
	}
	err = deleteOrphans(ctx, p, inv.Orphans(s), report, func(e *inventory.Entry) bool {
		return e.ID.Kind() == node.KindImage && slices.Contains(spared, e.ID)
	})
	if err != nil {
		return err
	}
	return writeLast(m, s)
}
