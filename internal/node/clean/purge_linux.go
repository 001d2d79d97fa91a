package clean

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// purgeBackups deletes the cluster's scheduled backups that have no recipient, from the machine's own disk. Storage that
// the user has named or mounted may hold the backups of a cluster that goes on. It loses them only with the last key.
func purgeBackups(ctx context.Context, m machine.Machine, clusterID string, lastKey bool) error {
	purge := func(dir, id string) error {
		deleted, err := schedule.DeleteWithoutRecipient(ctx, store.Dir(dir), id)
		for _, path := range deleted {
			m.Emit(event.Event{Kind: event.Changed, Subject: "backups", Message: path + " is deleted"})
		}
		return err
	}
	if dir := m.Path(config.DefaultBackupDirectory); isOnDiskOf(dir, filepath.Dir(filepath.Dir(dir))) {
		if err := purge(dir, node.OriginalID(clusterID)); err != nil {
			return err
		}
		if err := os.Remove(dir); err != nil && !errors.Is(err, unix.ENOTEMPTY) && !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	if !lastKey {
		return nil
	}
	settings, err := schedule.ReadSettings(m.Path(schedule.SettingsPath))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	return purge(m.Path(settings.Directory), clusterID)
}

// isOnDiskOf reports whether dir is a directory, and no link, on the file system of other.
func isOnDiskOf(dir, other string) bool {
	var own, theirs unix.Stat_t
	if unix.Lstat(dir, &own) != nil || unix.Stat(other, &theirs) != nil {
		return false
	}
	return own.Mode&unix.S_IFMT == unix.S_IFDIR && own.Dev == theirs.Dev
}
