// Package converge makes a machine match a [node.State]. [Diff] returns the differences, and [Converge] removes them.
package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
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
		return converge(ctx, m, s, func() error { return beginPart(m) }, nothing)
	}
	return converge(ctx, m, s, nothing, func() error { return commitState(m, s) })
}

func nothing() error { return nil }

// converge is [Converge] with two hooks. before runs before the first change, and after runs once the machine matches
// s.
func converge(ctx context.Context, m machine.Machine, s node.State, before, after func() error) error {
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
	changes, err := diff(ctx, m, inv, s)
	if err != nil {
		return err
	}
	if err := before(); err != nil {
		return err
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
	if err := after(); err != nil {
		return err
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
		}
	}
	for _, r := range s.Resources {
		e := inv.Entry(r.ID())
		switch {
		case e == nil:
			e = &inventory.Entry{ID: r.ID()}
			if err := p.SaveOriginal(ctx, r, e); err != nil {
				return err
			}
			inv.Entries = append(inv.Entries, e)
		case e.Implied:
			e.Implied = false
		}
		inv.MarkMade(m, r) // a run that was cut off may have made it
	}
	for _, c := range changes {
		for _, e := range inv.Entries {
			delete(e.Inputs, c.ID)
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
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(rewriteTime):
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
