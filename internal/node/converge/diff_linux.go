package converge

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/facts"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
	"github.com/slipway/slipway/internal/node/stores"
)

// Diff returns the changes that [Converge] would make for s: the [node.UnfinishedID] change if there is one, then
// Slipway's damaged files, then deletions, newest first, then the resources of s in order. It changes nothing and takes
// no lock. It refuses a machine of another cluster or node.
func Diff(ctx context.Context, m machine.Machine, s node.State) ([]node.Change, error) {
	s, err := keepHost(m, s)
	if err != nil {
		return nil, err
	}
	if err := s.Validate(); err != nil {
		return nil, err
	}
	inv, err := inventory.Read(m)
	if err != nil {
		return nil, err
	}
	if err := inv.Owner().Admit(s.Owner()); err != nil {
		return nil, err
	}
	changes, err := diff(ctx, m, inv, s)
	if err != nil {
		return nil, err
	}
	unfinished, err := unfinished(m, s)
	return append(unfinished, changes...), err
}

// newPass returns a pass for s that knows the last complete state, if the machine has one. Without it, changes hide more
// of their text, and no file counts as edited.
func newPass(m machine.Machine, inv *inventory.Inventory, s node.State) *resource.Pass {
	p := resource.NewPass(m, inv, s)
	if applied, err := readLast(m); err == nil {
		p.Applied = applied.Resources
	}
	return p
}

func diff(ctx context.Context, m machine.Machine, inv *inventory.Inventory, s node.State) ([]node.Change, error) {
	p := newPass(m, inv, s)
	defer p.ResetImages()
	deletes, err := orphanChanges(p, s)
	if err != nil {
		return nil, err
	}
	changes, err := p.Diff(ctx, s)
	if err != nil {
		return nil, err
	}
	damaged, err := stores.Find(ctx, m, stores.Own)
	var repairs []node.Change
	for _, d := range damaged {
		repairs = append(repairs, node.Change{
			ID: node.KindFile.ID(d.Path), Action: node.Update, Reason: "it is damaged (" + d.Why + "), and is moved aside",
		})
	}
	return slices.Concat(repairs, deletes, changes), err
}

// orphanChanges shows what would be deleted.
func orphanChanges(p *resource.Pass, s node.State) ([]node.Change, error) {
	var changes []node.Change
	for _, e := range p.Inventory.Orphans(s) {
		c := node.Change{ID: e.ID, Action: node.Delete, Reason: "no longer wanted", Host: e.Host}
		kind, name := e.ID.Kind(), e.ID.Name()
		switch kind {
		case node.KindSysctl, node.KindModule:
			if p.IsOnTrial(e.ID) { // it stays listed until it is deleted for good
				continue
			}
		case node.KindDir:
			// One that still holds something of somebody's stays.
			if !e.Created || !p.IsEmptyDir(name) {
				continue
			}
		case node.KindFile:
			b, err := os.ReadFile(p.Path(name))
			if err == nil {
				c.Before = p.RedactFound(&node.File{Path: name, Secret: e.Secret}, b)
			}
		}
		changes = append(changes, c)
	}
	return changes, nil
}

// Drift returns how the machine differs from its last complete state, or nil if it has none. It skips units and images,
// because systemd or containerd may hang. It lists no restarts, and fails while a partial state is applied.
func Drift(ctx context.Context, m machine.Machine) ([]node.Change, error) {
	s, err := readLast(m)
	if err != nil {
		return nil, machine.Ignore(fs.ErrNotExist, err)
	}
	if half, err := unfinished(m, s); err != nil || len(half) > 0 {
		return nil, cmp.Or(err, errors.New("a change by Slipway is unfinished"))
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

// Observe gathers the machine's facts, and checks whether it still matches its last complete state. It changes nothing.
func Observe(ctx context.Context, m machine.Machine, ask node.FactsRequest) (seen node.Observation, err error) {
	if seen.Facts, err = facts.Gather(ctx, m, ask); err != nil {
		return seen, err
	}
	// Whatever fails here, the Diff that then follows tells.
	if s, unknown := readLast(m); unknown == nil {
		if changes, failed := Diff(ctx, m, s); failed == nil && len(changes) == 0 {
			seen.InSyncDigest, err = s.Digest()
		}
	}
	return seen, err
}
