package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/reach"
	"github.com/slipway/slipway/internal/backup/schedule"
	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/pipe"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/statedir"
)

const (
	// keepSnapshots is how many complete automatic snapshots of each kind are kept, however old they are.
	keepSnapshots = 5
	// keepSnapshotsFor is how long an automatic snapshot is kept at least, after its change has succeeded.
	keepSnapshotsFor = 7 * 24 * time.Hour
)

// snapshotsDir is the folder of snapshots in the state directory.
const snapshotsDir = "snapshots"

// plainExtension ends the names of plain databases: exports, and the snapshots of earlier versions.
const plainExtension = ".db"

// timeName returns how the name of a snapshot of that time begins.
func timeName(at time.Time) string { return at.UTC().Format("20060102T150405Z") }

// Name returns the file name of an automatic snapshot, such as "20261129T120000Z-before-restore.slipway". before
// names the change.
func Name(at time.Time, before string) string {
	return timeName(at) + "-before-" + before + schedule.Extension
}

// NewPath returns an unused path in the state directory for an automatic snapshot, and creates its folder. If the
// name for that time is taken, it uses a later second: a retry must not replace the first snapshot.
func NewPath(via *reach.Reach, at time.Time, before string) (string, error) {
	for ; ; at = at.Add(time.Second) {
		path, err := PrepareOutputPath(via, "", snapshotsDir, Name(at, before), false)
		if err != nil || !safefile.Exists(path) {
			return path, err
		}
	}
}

// Keep exempts the file at path from [Prune] for good, by whichever path or link it is named. It does
// nothing for a file that is not among the snapshots of the state directory. A failure is only a warning.
func Keep(via *reach.Reach, path string) {
	if err := markRestored(via, path); err != nil {
		event.Warn(via.Sink, fmt.Sprintf("%s is not noted as a snapshot to keep, so copy it to another folder: %v", path, err))
	}
}

func markRestored(via *reach.Reach, path string) error {
	given, err := os.Stat(path)
	if err != nil {
		return err
	}
	names, err := listSnapshots(via, "[a-z]+")
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		info, err := os.Stat(snapshotPath(via, name))
		return err != nil || !os.SameFile(given, info)
	})
	if len(names) == 0 {
		return nil
	}
	uses := readUses(via)
	for _, name := range names {
		uses[name] = statedir.SnapshotUse{Restored: true}
	}
	return saveUses(via, uses)
}

// Prune deletes old automatic snapshots of one kind, such as [BeforeRestore]. Call it only after a change of that
// kind has succeeded. A snapshot is deleted if all of this holds:
//
//   - a change of its kind has succeeded after it was taken, at least keepSnapshotsFor ago;
//   - keepSnapshots newer ones of its kind are complete, each read to its end;
//   - [Keep] was never called for it.
//
// Without pruning, people would turn snapshots off when the folder fills up. The age counts from the success, because
// retries can go on for weeks, and the first snapshot may be the only good one.
//
// A failure is only a warning.
func Prune(via *reach.Reach, before string) {
	if err := prune(via, before, time.Now()); err != nil {
		event.Warn(via.Sink, "older snapshots stay: "+err.Error())
	}
}

// PruneAfter returns a function for [operation.Plan.Close] that calls [Prune] if nothing has failed.
func PruneAfter(via *reach.Reach, before string) func(context.Context, error) error {
	return operation.OnSuccess(func(context.Context) error {
		Prune(via, before)
		return nil
	})
}

// PurgeLastKey deletes the snapshots that only the cluster's keys open. Call it when the last copy of those is deleted. A
// failure is only a warning.
func PurgeLastKey(ctx context.Context, via *reach.Reach) {
	deleted, err := schedule.DeleteWithoutRecipient(ctx, store.Dir(snapshotPath(via, "")), via.Certs.ClusterID())
	for _, path := range deleted {
		via.Sink.Emit(event.Event{Kind: event.Changed, Subject: "snapshot", Message: path + " is deleted with its only key"})
	}
	if err != nil {
		event.Warn(via.Sink, "snapshots stay, although their key is deleted: "+err.Error())
	}
}

func prune(via *reach.Reach, before string, now time.Time) error {
	names, err := listSnapshots(via, regexp.QuoteMeta(before))
	if err != nil || len(names) == 0 {
		return err
	}
	uses := readUses(via)
	var failures error
	complete := 0
	for _, name := range names {
		path, use := snapshotPath(via, name), uses[name]
		if use.Succeeded.IsZero() {
			use.Succeeded = now.UTC().Truncate(time.Second)
			uses[name] = use
		}
		switch {
		case complete < keepSnapshots:
			if isIntact(via, path) {
				complete++
			}
		case !use.Restored && now.Sub(use.Succeeded) >= keepSnapshotsFor:
			if err := os.Remove(path); err != nil {
				failures = errors.Join(failures, err)
				continue
			}
			via.Sink.Emit(event.Event{Kind: event.Changed, Subject: "snapshot",
				Message: fmt.Sprintf("%s is removed: %d newer ones of its kind are complete", path, complete)})
		}
	}
	maps.DeleteFunc(uses, func(name string, use statedir.SnapshotUse) bool {
		return !use.Restored && !safefile.Exists(snapshotPath(via, name))
	})
	return errors.Join(failures, saveUses(via, uses))
}

// readUses returns what the state knows of the snapshots. The map is not nil.
func readUses(via *reach.Reach) map[string]statedir.SnapshotUse {
	uses := map[string]statedir.SnapshotUse{}
	maps.Copy(uses, via.Dir.State().Local.Snapshots)
	return uses
}

func saveUses(via *reach.Reach, uses map[string]statedir.SnapshotUse) error {
	return via.Dir.Update(func(s *statedir.State) { s.Local.Snapshots = uses })
}

func snapshotPath(via *reach.Reach, name string) string {
	return filepath.Join(via.Dir.Path(), snapshotsDir, name)
}

// listSnapshots returns the names of the automatic snapshots whose kind matches the regular expression, newest first.
func listSnapshots(via *reach.Reach, kind string) ([]string, error) {
	return listNames(via, "-before-"+kind)
}

// SinceRestore returns the paths of the snapshots in the state directory, newest first. It leaves out those with data
// that a restore has replaced while the cluster ran.
func SinceRestore(via *reach.Reach) (paths []string, _ error) {
	names, err := listNames(via, "(-before-.+)?")
	for _, name := range names {
		if strings.Contains(name, "-before-"+BeforeRestore+".") {
			break
		}
		paths = append(paths, snapshotPath(via, name))
	}
	return paths, err
}

// listNames returns the names of the snapshots in which the regular expression follows the time, newest first.
func listNames(via *reach.Reach, suffix string) (names []string, err error) {
	pattern := regexp.MustCompile(`^[0-9]{8}T[0-9]{6}Z` + suffix + `\.(slipway|db)$`)
	list, err := os.ReadDir(snapshotPath(via, ""))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, e := range list {
		if e.Type().IsRegular() && pattern.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	slices.Reverse(names) // a directory is read in the order of its names, and those begin with the time
	return names, err
}

// isIntact reports whether the file is a snapshot with a correct checksum, and one that the cluster's keys open.
func isIntact(via *reach.Reach, path string) bool {
	if filepath.Ext(path) != plainExtension {
		a, err := openArchive(via, path)
		return err == nil && a.Close() == nil
	}
	plain, err := os.Open(path)
	if err != nil {
		return false
	}
	defer plain.Close() // read only
	_, err = etcd.CheckSnapshot(pipe.Copier(plain))
	return err == nil
}
