package resource

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

type unit struct{ *node.Unit }

func (u unit) id() node.ResourceID { return node.KindUnit.ID(u.Name) }

// diff restarts a unit whose inputs are not those it was last started with, as the inventory
// remembers them, or are about to change.
func (u unit) diff(ctx context.Context, p *Pass) (*node.Change, error) {
	s, err := p.status(ctx, u.Name)
	if err != nil {
		return nil, err
	}
	c := &node.Change{Before: s.String(), After: "active, enabled"}
	changed := u.changedInputs(p)
	switch {
	case s.Load == "not-found":
		c.Action, c.Before = node.Create, ""
	case s.Load == "masked":
		c.Action, c.Reason = node.Start, "masked"
	case s.Active == "failed" || s.Active == "inactive" || s.Sub == "auto-restart":
		c.Action, c.Reason = node.Start, map[bool]string{true: "failing", false: "stopped"}[s.Active != "inactive"]
	case len(changed) > 0:
		c.Action, c.Reason = node.Restart, "inputs changed: "+strings.Join(changed, ", ")
	case len(u.staleCheckpoints(p)) > 0:
		c.Action, c.Reason = node.Restart, "out of date: "+strings.Join(u.staleCheckpoints(p), ", ")
	case s.Active != "active":
		c.Action, c.Reason = node.Start, s.Active
	case s.Enabled == "disabled":
		c.Action, c.Reason = node.Update, "not enabled, it would not start on boot"
	case s.Stale:
		c.Action, c.Reason = node.Update, "systemd has not read its file again"
	default:
		return nil, nil
	}
	return c, nil
}

// inputs is what the unit is to be started with, by resource ID.
func (u unit) inputs(p *Pass) map[node.ResourceID]string {
	in := map[node.ResourceID]string{}
	for _, id := range u.RestartOn {
		in[id] = p.resources[id].Fingerprint()
	}
	return in
}

// changedInputs lists the inputs that differ from the last start's.
func (u unit) changedInputs(p *Pass) (ids []string) {
	var was map[node.ResourceID]string
	if e := p.Inventory.Entry(u.id()); e != nil {
		was = e.Inputs
	}
	want := u.inputs(p)
	for id, fingerprint := range want {
		if was[id] != fingerprint || p.differs[id] {
			ids = append(ids, string(id))
		}
	}
	for id := range maps.Keys(was) {
		if _, still := want[id]; !still {
			ids = append(ids, string(id))
		}
	}
	slices.Sort(ids)
	return ids
}

func (u unit) claim(ctx context.Context, p *Pass, e *inventory.Entry) error {
	s, err := p.status(ctx, u.Name)
	if err != nil {
		return err
	}
	e.Created = s.Load == "not-found"
	u.claimCheckpoints(p, e)
	if s.Enabled == "enabled" {
		e.Before += " enabled"
	}
	idle := p.taking && u.Name == layout.KubeletService // without its cluster there is nothing for it to do
	if s.Active == "active" && !idle {
		e.Before += " active"
	}
	return nil
}

// apply starts or restarts the unit once and remembers with what, as soon as it is done.
func (u unit) apply(ctx context.Context, p *Pass) error {
	c, err := u.diff(ctx, p)
	if err != nil || c == nil {
		return err
	}
	s := p.units[u.Name]
	if s.Load == "masked" {
		if _, err := machine.Output(ctx, nil, "systemctl", "unmask", "--", u.Name); err != nil {
			return err
		}
	}
	if s.Load == "not-found" { // when it was asked: systemd finds new files by itself, from version 246 on
		p.units = nil
		if s, err = p.status(ctx, u.Name); err != nil {
			return err
		}
	}
	if s.Stale || s.Load != "loaded" {
		if err := p.ReloadUnits(ctx); err != nil {
			return err
		}
		if s, err = p.status(ctx, u.Name); err != nil { // until now systemd may have remembered what was
			return err
		}
	}
	defer func() { p.units = nil; p.ResetImages() }() // what was asked before is out of date
	if s.Enabled != "static" && s.Enabled != "enabled" {
		// Reading all units again takes seconds on a busy machine. It is needed only where systemd goes on believing
		// what it knew of the unit, or calls all units stale after one was enabled, as Debian 13's does.
		if _, err := machine.Output(ctx, nil, "systemctl", "enable", "--no-reload", "--", u.Name); err != nil {
			return err
		}
		p.units = nil
		now, err := p.status(ctx, u.Name)
		if err != nil {
			return err
		}
		if now.Enabled != "enabled" || now.Stale {
			if err := p.ReloadUnits(ctx); err != nil {
				return err
			}
		}
	}
	if err := files.SyncUnitLinks(p.Machine); err != nil {
		return err
	}
	if c.Action == node.Update {
		return nil
	}
	verb := "start"
	if s.Active == "active" || s.Active == "activating" || s.Active == "reloading" {
		verb = "restart" // also with a start under way, which may have read old inputs
	}
	if s.Active == "failed" || s.Sub == "auto-restart" {
		if _, err := machine.Output(ctx, nil, "systemctl", "reset-failed", "--", u.Name); err != nil {
			return err
		}
	}
	if err := u.deleteStaleCheckpoints(ctx, p); err != nil {
		return err
	}
	_, startErr := machine.Output(ctx, nil, "systemctl", verb, "--", u.Name)
	if err := awaitActive(ctx, u.Name, startErr); err != nil {
		return err
	}
	p.Inventory.Entry(u.id()).Inputs = u.inputs(p)
	return inventory.Write(p.Machine, p.Inventory)
}

// releaseUnit stops and disables the unit, or leaves it running where it ran before us: with its
// own file, which is put back after this, it is for its owner to restart.
func (p *Pass) releaseUnit(ctx context.Context, e *inventory.Entry, name string) error {
	units, err := unitStatuses(ctx, []string{name})
	if err != nil {
		return err
	}
	if units[name].Load == "not-found" {
		return nil
	}
	if !strings.Contains(e.Before, "enabled") {
		_, err = machine.Output(ctx, nil, "systemctl", "disable", "--", name)
	}
	_, stopErr := machine.Output(ctx, nil, "systemctl", "stop", "--", name)
	if err := errors.Join(err, stopErr, files.SyncUnitLinks(p.Machine)); err != nil {
		return err
	}
	if units[name].Active == "failed" {
		_, err = machine.Output(ctx, nil, "systemctl", "reset-failed", "--", name)
	}
	return err
}
