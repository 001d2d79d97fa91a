package converge

import (
	"context"
	"errors"
	"io/fs"
	"slices"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// Amend converges the partial state s, and merges its resources into the machine's last complete state, so that
// [Revert] keeps them. Other resources are untouched. After an interruption, call it again.
func Amend(ctx context.Context, m machine.Machine, s node.State) error {
	s.Partial = true
	return converge(ctx, m, s, nothing, func() error {
		last, err := readLast(m)
		if errors.Is(err, fs.ErrNotExist) {
			return nil // there is nothing that it could go back to
		}
		if err != nil {
			return err
		}
		return writeLast(m, withResources(last, s.Resources))
	})
}

// withResources returns s with resources replacing those of the same IDs, or appended.
func withResources(s node.State, resources []node.Resource) node.State {
	s.Resources = slices.Clone(s.Resources)
	for _, r := range resources {
		if i := slices.IndexFunc(s.Resources, func(o node.Resource) bool { return o.ID() == r.ID() }); i >= 0 {
			s.Resources[i] = r
		} else {
			s.Resources = append(s.Resources, r)
		}
	}
	return s
}
