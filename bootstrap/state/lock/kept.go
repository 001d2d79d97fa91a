package lock

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
)

// ownPlanes are the control planes that there are or were, as far as they were reached.
func ownPlanes(f *fleet.Fleet) []*fleet.Machine {
	return slices.DeleteFunc(f.AllControlPlanes(), func(m *fleet.Machine) bool { return m.Host == nil || m.Agent == nil || m.IsRemote() })
}

// GuardKept refuses while control planes keep another operator's operation, or takes its place.
func GuardKept(ctx context.Context, f *fleet.Fleet) error {
	self, err := Operator(f)
	if err != nil {
		return err
	}
	planes := ownPlanes(f)
	found := make([]*node.Operation, len(planes))
	err = fleet.Each(planes, func(m *fleet.Machine) error {
		files, err := fleet.Fetch(ctx, m, []string{node.OperationFile})
		if text := files[node.OperationFile]; err == nil && len(text) > 0 {
			o, err := node.ParseOperation(text)
			if err != nil {
				return err
			}
			m.HoldsLock = o.Operator == self
			found[slices.Index(planes, m)] = o
		}
		return err
	})
	if err != nil {
		return err
	}
	for i, o := range found {
		switch {
		case o == nil:
		case planes[i].HoldsLock:
			if f.Operation() != nil && (o.Command == apply || o.Command == destroy) {
				f.Operation().Unfinished = true
			}
		case !f.BreakLock && o.Command == apply && mayFinishApply(f.Operation()):
			return takeOverApply(ctx, f, *o)
		case !f.BreakLock:
			return HalfWayBy(*o)
		default:
			f.Sink.Emit(event.Event{Kind: event.Warning, Message: "this run takes the place of " + sanitize.Line(o.String())})
			err := KeepOnMachines(ctx, f)
			if err == nil && f.Operation() != nil {
				f.Operation().Unfinished = true
			}
			return err
		}
	}
	return nil
}

// KeepOnMachines lets the control planes keep this run's operation, before the API cannot tell of it any more.
func KeepOnMachines(ctx context.Context, f *fleet.Fleet) error {
	if f.Operation() == nil {
		return nil
	}
	claim := node.ClaimRequest{Operation: f.Operation().Now(), Break: f.BreakLock}
	err := fleet.Each(ownPlanes(f), func(m *fleet.Machine) error {
		claimed, err := m.Agent.ClaimOperation(ctx, claim)
		m.HoldsLock = m.HoldsLock || claimed.Granted
		if claimed.Other != nil {
			err = HalfWayBy(*claimed.Other)
		}
		return err
	})
	if err != nil {
		return errors.Join(err, forgetOnMachines(context.WithoutCancel(ctx), f, false))
	}
	if !f.Operation().OnMachines.Swap(true) && f.Operation().Command == apply {
		renewOnMachines(ctx, ownPlanes(f))
	}
	f.Operation().Unfinished = f.Operation().Unfinished || f.Operation().Command == destroy
	return nil
}

// These verbs keep no journal. What they have begun, machines know, until they are clean or whole again.
const apply, destroy = node.ApplyCommand, "destroy"

// forgetOnMachines lets the control planes forget it, unless something is unfinished that only this operator can finish. done is whether
// this run came to its end.
func forgetOnMachines(ctx context.Context, f *fleet.Fleet, done bool) error {
	whole := done && slices.Contains([]string{apply, "restore", "etcd recover"}, f.Operation().Command)
	if errors.Join(journal.GuardRestore(f), journal.GuardRecovery(f)) != nil || f.Operation().Unfinished && !whole {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	kept := slices.DeleteFunc(ownPlanes(f), func(m *fleet.Machine) bool { return !m.HoldsLock })
	return fleet.Each(kept, func(m *fleet.Machine) error {
		m.HoldsLock = false
		return m.Agent.ReleaseOperation(ctx, f.Operation().Operation)
	})
}

// GuardFacts refuses by what the machines told of themselves, before anything is judged that another operator may have stopped. Whoever only
// looks is told.
func GuardFacts(f *fleet.Fleet, looks bool) error {
	o, err := Others(f)
	if err != nil || o == nil || f.BreakLock {
		return err
	}
	half := HalfWayBy(*o)
	if looks || o.Command == apply { // GuardKept finds out whether an apply still runs
		f.Sink.Emit(event.Event{Kind: event.Warning, Message: half.Error()})
		return nil
	}
	return half
}

// Others is an operation of another operator that a control plane keeps; nil for none.
func Others(f *fleet.Fleet) (*node.Operation, error) { return kept(f, false) }

// Own is an operation of this operator that a control plane keeps; nil for none.
func Own(f *fleet.Fleet) (*node.Operation, error) { return kept(f, true) }

func kept(f *fleet.Fleet, own bool) (*node.Operation, error) {
	for _, m := range f.WithRole(config.ControlPlane) {
		if m.Facts.Operation == nil {
			continue
		}
		self, err := Operator(f)
		if err != nil || (m.Facts.Operation.Operator == self) == own {
			return m.Facts.Operation, err
		}
	}
	return nil, nil
}

// AtWork tells who has the cluster for himself, as the API knows it; "" for nobody.
func AtWork(ctx context.Context, f *fleet.Fleet) string {
	client, err := f.AnyAPI(ctx)
	if err != nil {
		return "" // which is told elsewhere
	}
	other, err := client.LockHolder(ctx, layout.OperationLease)
	if err != nil || other == nil {
		return ""
	}
	return atWork(*other).Error()
}
