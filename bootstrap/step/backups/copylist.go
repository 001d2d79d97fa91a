package backups

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/statedir"
)

const (
	// listFile, in the state directory, names the copies in its folder of backups, oldest first. The other files there are the user's.
	listFile   = "backup-copies"
	keptCopies = 3
)

// keep moves the archive at draft into the state directory's backups, and deletes all but the newest kept of
// the archives that came that way.
func keep(stateDir, draft string, kept int) error {
	copies, err := readCopies(stateDir)
	if err != nil {
		return err
	}
	folder, name := filepath.Join(stateDir, statedir.Backups), filepath.Base(draft)
	copies = append(copies, name)
	slices.SortStableFunc(copies, func(a, b string) int {
		one, _ := schedule.ParseArchiveTime(a)
		other, _ := schedule.ParseArchiveTime(b)
		return one.Compare(other)
	})
	if err := writeCopies(stateDir, copies); err != nil {
		return err
	}
	if err := durable.Rename(draft, filepath.Join(folder, name)); err != nil {
		return err
	}
	for _, old := range copies[:max(0, len(copies)-kept)] {
		if err := durable.Remove(filepath.Join(folder, old)); err != nil {
			return err
		}
	}
	return nil
}

// SpareCopy makes the named copy one of the user's files, which newer copies do not replace. It does nothing if the
// state directory has no such copy.
func SpareCopy(stateDir, name string) error {
	copies, err := readCopies(stateDir)
	if err != nil || !slices.Contains(copies, name) {
		return err
	}
	return writeCopies(stateDir, slices.DeleteFunc(copies, func(listed string) bool { return listed == name }))
}

// readCopies returns the names in [listFile] whose files exist.
func readCopies(stateDir string) ([]string, error) {
	text, err := os.ReadFile(filepath.Join(stateDir, listFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return slices.DeleteFunc(strings.Fields(string(text)), func(listed string) bool {
		_, err := os.Lstat(filepath.Join(stateDir, statedir.Backups, listed))
		return !isArchiveName(listed) || err != nil
	}), nil
}

func writeCopies(stateDir string, copies []string) error {
	return durable.WriteFile(filepath.Join(stateDir, listFile), []byte(strings.Join(copies, "\n")+"\n"), 0o600)
}
