package backup

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/slipway/slipway/bootstrap/fleet"
)

// givers returns the control planes that were reached, followers before the leader.
func givers(ctx context.Context, f *fleet.Fleet) []*fleet.Machine {
	var mu sync.Mutex
	leads := map[*fleet.Machine]int{}
	reached := slices.DeleteFunc(f.ControlPlanes(), func(m *fleet.Machine) bool { return m.Host == nil })
	_ = fleet.ForEach(reached, func(m *fleet.Machine) error { // the backup itself reports a member that does not answer
		client, err := m.Etcd()
		if err != nil {
			return err
		}
		status, err := client.Status(ctx)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err != nil:
			leads[m] = 2
		case status.Leader == status.ID:
			leads[m] = 1
		}
		return errors.Join(err, client.Close())
	})
	slices.SortStableFunc(reached, func(a, b *fleet.Machine) int { return leads[a] - leads[b] })
	return reached
}
