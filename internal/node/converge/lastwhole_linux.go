package converge

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/resource"
)

// lastPath is the State that the machine last converged to as a whole, with the secrets in it: what Restore goes back to.
func lastPath(m machine.Machine) string { return m.Path(layout.Home, "last.json") }

// keepLast remembers s, as soon as the machine is as s says as a whole.
func keepLast(m machine.Machine, s node.State) error {
	if err := writeLast(m, s); err != nil {
		return err
	}
	if err := resource.DropAside(m); err != nil {
		return err
	}
	return endPart(m)
}

func writeLast(m machine.Machine, s node.State) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return durable.WriteFile(lastPath(m), text, 0o600)
}

// last is what keepLast remembered; the error is fs.ErrNotExist where the machine was never whole.
func last(m machine.Machine) (s node.State, err error) {
	text, err := os.ReadFile(lastPath(m))
	if err != nil {
		return s, err
	}
	if err := json.Unmarshal(text, &s); err != nil {
		return s, fmt.Errorf("%s is damaged: %w", lastPath(m), err)
	}
	return s, nil
}

// Revert makes the machine what it was when it last converged as a whole: it undoes what was converged in parts since.
func Revert(ctx context.Context, m machine.Machine) error {
	s, err := last(m)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is not there: what this machine ran before is not known to it", lastPath(m))
	}
	if err != nil {
		return err
	}
	return Converge(ctx, m, s)
}

// Drift is what others have changed since the machine last converged. It leaves out units and images, and so asks no program that may hang.
func Drift(ctx context.Context, m machine.Machine) ([]node.Change, error) {
	s, err := last(m)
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
	return p.Diff(ctx, s)
}
