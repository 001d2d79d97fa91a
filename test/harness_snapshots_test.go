//go:build lab || torture

package test

import (
	"math"
	"path/filepath"

	"github.com/slipway/slipway/internal/backup/archive"
)

// plainSnapshot returns the path of the database in a snapshot of a state directory. It uses that directory's backup key.
func (c *cluster) plainSnapshot(path string) string {
	c.t.Helper()
	keys, err := archive.ReadIdentities(filepath.Join(filepath.Dir(path), "..", "pki", "backup.key"))
	noError(c.t, err)
	a, err := archive.Open(path)
	noError(c.t, err)
	defer a.Close()
	_, err = a.Unlock(keys...)
	noError(c.t, err)
	plain := filepath.Join(c.t.TempDir(), "snapshot.db")
	noError(c.t, a.ExtractSnapshot(plain, math.MaxInt64))
	return plain
}
