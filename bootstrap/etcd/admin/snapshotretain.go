package admin

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/state/journal"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/client/etcd"
)

// keepSnapshots is how many snapshots taken before a change are kept. Those of version changes and those that a user
// asked for are never deleted.
const keepSnapshots = 5

// SnapshotName returns the file name of an automatic snapshot, such as "20261129T120000Z-before-restore.db". before
// names the change.
func SnapshotName(at time.Time, before string) string {
	return fmt.Sprintf("%s-before-%s.db", at.UTC().Format("20060102T150405Z"), before)
}

// snapshotPattern matches the names that SnapshotName gives. Snapshots before a change of version have the version
// there, and do not match.
var snapshotPattern = regexp.MustCompile(`^[0-9]{8}T[0-9]{6}Z-before-[a-z]+\.db$`)

// deleteOlder deletes old snapshots that were taken before a change. One is deleted only if keepSnapshots newer ones
// are complete, each read to its end. just is the snapshot taken a moment ago, which is complete. A failure is only a
// warning.
func deleteOlder(f *fleet.Fleet, just string, sink event.Sink) {
	names, err := listSnapshots(filepath.Dir(just))
	if err != nil {
		fleet.Warn(sink, "older snapshots stay: "+err.Error())
		return
	}
	whole := 1
	for _, name := range names {
		path := filepath.Join(filepath.Dir(just), name)
		switch {
		case path == just || neededByRestore(f, path):
		case whole < keepSnapshots:
			if isIntact(path) {
				whole++
			}
		default:
			if err := os.Remove(path); err != nil {
				fleet.Warn(sink, "an older snapshot stays: "+err.Error())
				continue
			}
			sink.Emit(event.Event{Kind: event.Changed, Subject: "snapshot",
				Message: fmt.Sprintf("%s is removed: %d newer ones are whole", path, whole)})
		}
	}
}

// listSnapshots returns the names of the snapshots in dir that were taken before a change, newest first.
func listSnapshots(dir string) (names []string, err error) {
	list, err := os.ReadDir(dir)
	for _, e := range list {
		if e.Type().IsRegular() && snapshotPattern.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Reverse(names) // a directory is read in the order of its names, and those begin with the time
	return names, err
}

// isIntact reports whether the file is a snapshot with a correct checksum.
func isIntact(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close() // read only
	_, err = etcd.CheckSnapshot(f)
	return err == nil
}

// neededByRestore reports whether an unfinished restore needs that file.
func neededByRestore(f *fleet.Fleet, path string) bool {
	var j journal.Restore
	_, err := f.Dir.Get(journal.RestoreFile, &j)
	return err != nil || j.Unfinished() && j.File == path
}
