package apply

import (
	"context"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/step/membership"
	"github.com/slipway/slipway/components"
	"github.com/slipway/slipway/internal/plan"
)

// byHand is the [mode] of slipway init. It installs only the machine that it runs on. It has no cluster file that could
// be out of date, and it leaves etcd's members alone, because other machines join by themselves.
type byHand struct{}

func (byHand) command() string { return "init" }

func (byHand) recallVersion(context.Context, *fleet.Fleet, bool) error { return nil }

func (byHand) recall(context.Context, *Apply) error { return nil }

func (byHand) guardEmpty(*fleet.Fleet, bool) error { return nil }

func (byHand) compareMembers(_ context.Context, f *fleet.Fleet, e membership.Entries) (*membership.Changes, error) {
	return membership.NoChanges(f, e), nil
}

func (byHand) compareOperators(*Apply, *plan.Plan) error { return nil }

func (byHand) markApplied(context.Context, *fleet.Fleet, *components.Input) error { return nil }
