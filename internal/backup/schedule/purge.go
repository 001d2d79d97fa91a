package schedule

import (
	"context"

	"github.com/slipway/slipway/internal/backup/store"
)

// DeleteWithoutRecipient deletes those archives in s that only the backup key of the cluster with that ID opens, and
// returns their paths. It is for the moment at which the last copy of that key is deleted. An archive of a restored copy
// has the ID of the original, which has the key too, so the ID of a copy deletes nothing.
func DeleteWithoutRecipient(ctx context.Context, s store.Store, clusterID string) (deleted []string, _ error) {
	archives, err := ListArchives(ctx, s, false)
	if err != nil {
		return nil, err
	}
	for _, a := range archives {
		m := a.Manifest
		if m == nil || m.Cluster.ID != clusterID || !m.IsEncrypted() || len(m.Recipients) > 1 {
			continue
		}
		if err := s.Delete(ctx, a.Name); err != nil {
			return deleted, err
		}
		deleted = append(deleted, a.Path)
	}
	return deleted, nil
}
