package fleet

import (
	"context"
	"slices"

	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// HostKeys asks every declared machine for its SSH host key, and the bastions on the way for theirs, or tells all that do not answer or that
// known_hosts refuses. A machine is missing in the result while the key of a bastion before it is not known. It logs in to bastions only.
func HostKeys(ctx context.Context, c *config.Cluster) ([]host.HostKey, error) {
	machines := make([]*Machine, len(c.Nodes))
	for i, n := range c.Nodes {
		machines[i] = &Machine{Node: n}
	}
	found := make([][]host.HostKey, len(machines))
	err := Each(machines, func(m *Machine) (err error) {
		found[slices.Index(machines, m)], err = host.ScanHostKeys(ctx, route(m.Node))
		return err
	})
	if err != nil {
		return nil, err
	}
	var all []host.HostKey
	for _, k := range slices.Concat(found...) { // a bastion is on the way to many
		same := func(other host.HostKey) bool {
			return other.Name == k.Name && other.File == k.File && other.Address == k.Address && other.Fingerprint == k.Fingerprint
		}
		if !slices.ContainsFunc(all, same) {
			all = append(all, k)
		}
	}
	return all, nil
}
