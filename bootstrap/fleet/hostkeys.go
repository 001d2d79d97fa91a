package fleet

import (
	"context"
	"slices"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/host"
	"github.com/slipway/slipway/internal/config"
)

// ScanHostKeys scans the SSH host keys of all declared machines and their bastions, and returns each key once. It logs in
// only to bastions. A machine is left out while the key of its bastion is unknown. The error lists all machines that do
// not answer, or whose keys known_hosts refuses.
func ScanHostKeys(ctx context.Context, c *config.Cluster) ([]host.HostKey, error) {
	machines := make([]*Machine, len(c.Nodes))
	for i, n := range c.Nodes {
		machines[i] = &Machine{Node: n}
	}
	found := make([][]host.HostKey, len(machines))
	operator, shared := newOperatorSSH(event.Discard), new(host.Shared)
	defer shared.Close()
	err := ForEach(machines, func(m *Machine) (err error) {
		o := sshRoute(m.Node)
		o.Shared, o.Config, o.Asker = shared, operator.config, operator.asker
		found[slices.Index(machines, m)], err = host.ScanHostKeys(ctx, o)
		return err
	})
	if err != nil {
		return nil, err
	}
	var all []host.HostKey
	for _, k := range slices.Concat(found...) { // many machines share a bastion
		same := func(other host.HostKey) bool {
			return other.Name == k.Name && other.File == k.File && other.Address == k.Address &&
				other.Fingerprint == k.Fingerprint
		}
		if !slices.ContainsFunc(all, same) {
			all = append(all, k)
		}
	}
	return all, nil
}
