package converge

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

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
