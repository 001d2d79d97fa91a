package main

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"
)

const (
	// markVariable holds the path of the member's mark, a file that Slipway puts beside the directory wal.
	markVariable = "SLIPWAY_ETCD_MARK"
	// startedSuffix follows the mark's name in that of an empty file, which says that the member has had a log.
	startedSuffix = ".started"
)

// guardData fails if the member has lost its data. Without a write-ahead log, etcd starts as if for the first time:
// it founds an empty cluster, or votes without knowing what it has acknowledged. Otherwise guardData records that the
// member has started, as soon as there is a log. That may be after it has returned.
func guardData(mark string) error {
	member := filepath.Dir(mark)
	if _, err := os.Stat(mark); err != nil {
		return fmt.Errorf("its data is missing: is the disk mounted that belongs at %s? %w", filepath.Dir(member), err)
	}
	recorded, err := recordStart(mark)
	if err != nil {
		return err
	}
	if recorded {
		return guardLog(member)
	}
	db, _ := readDatabase(member) // restored data, and that of kubeadm, is in use before the first record
	switch _, err := os.Stat(mark + startedSuffix); {
	case err == nil || db.applied > 0:
		return fmt.Errorf("this member has run before, and %s/wal has no log any more: put the log back, "+
			"or run slipway plan to see how the member is replaced", member)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	go func() {
		for {
			recorded, err := recordStart(mark)
			if recorded {
				return
			}
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				time.Sleep(time.Second)
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	return nil
}

// guardLog fails if the write-ahead log in the directory member has lost entries. etcd takes a log that was cut short or
// zeroed for one whose last write was interrupted. It would then vote without the lost entries, give their indexes to new
// writes, and skip those as applied.
//
// A follower may apply an entry before it has logged it, and gets that entry again from the leader. So a log that ends
// before the database is refused only if it has no entry at all, or if there is no other member.
func guardLog(member string) error {
	dir := filepath.Join(member, "wal")
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return nil //nolint:nilerr // etcd reports what is wrong with it
	}
	if len(snapshots) == 0 {
		return fmt.Errorf("its log in %s is damaged: it has no beginning; slipway doctor says how to go on", dir)
	}
	from := snapshots[len(snapshots)-1]
	log, err := wal.OpenForRead(zap.NewNop(), dir, from)
	if err != nil {
		return nil //nolint:nilerr // as above
	}
	defer log.Close()
	_, _, entries, err := log.ReadAll()
	if err != nil {
		return nil //nolint:nilerr // as above
	}
	last := number(from.Index) + uint64(len(entries))
	if db, _ := readDatabase(member); db.applied > last && (last == 0 || db.members == 1) {
		return fmt.Errorf("its log in %s is damaged: it ends with entry %d, and the database has entry %d; "+
			"slipway doctor says how to go on", dir, last, db.applied)
	}
	return nil
}

// recordStart makes the record if the member has a log, and reports whether both are on the disk. The record must not
// come first: a first start that fails before etcd has made the log is tried again.
func recordStart(mark string) (bool, error) {
	list, err := os.ReadDir(filepath.Join(filepath.Dir(mark), "wal"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if !slices.ContainsFunc(list, func(e fs.DirEntry) bool { return strings.HasSuffix(e.Name(), ".wal") }) {
		return false, nil
	}
	// The first sync keeps etcd's rename of the directory wal ahead of the record.
	err = syncFile(filepath.Dir(mark), 0)
	if err == nil {
		err = syncFile(mark+startedSuffix, os.O_CREATE)
	}
	if err == nil {
		err = syncFile(filepath.Dir(mark), 0)
	}
	if err != nil {
		return false, fmt.Errorf("record that this member has started: %w", err)
	}
	return true, nil
}

func syncFile(path string, flag int) error {
	f, err := os.OpenFile(path, os.O_RDONLY|flag, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// discardUnusedLog lets a member repeat a first start that was interrupted. etcd creates its write-ahead log before it
// writes the cluster's members into it. If the power fails in between, it restarts without members and never elects a
// leader. A member in that state has neither voted nor stored anything. args is etcd's command line.
func discardUnusedLog(args []string) error {
	const flag = "--data-dir="
	i := slices.IndexFunc(args, func(arg string) bool { return strings.HasPrefix(arg, flag) })
	if i < 0 {
		return nil
	}
	member := filepath.Join(strings.TrimPrefix(args[i], flag), "member")
	if !isLogUnused(filepath.Join(member, "wal")) {
		return nil
	}
	if db, known := readDatabase(member); db.applied > 0 || !known { // the log may have lost its entries
		return nil
	}
	fmt.Fprintln(os.Stderr, "the first start of this member was interrupted: it starts again")
	// The record that the member has had a log must go before the log does.
	for _, pattern := range []string{"slipway-*.started", "wal/*.wal"} {
		paths, err := filepath.Glob(filepath.Join(member, pattern))
		if err != nil {
			return err
		}
		for _, path := range paths {
			if err := removeAndSync(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// isLogUnused reports whether the log begins at index 0 and has no term and no vote. A log that cannot be read counts as
// used: etcd reports what is wrong with it.
func isLogUnused(dir string) bool {
	if files, err := filepath.Glob(filepath.Join(dir, "*.wal")); err != nil || len(files) != 1 {
		return false
	}
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil || len(snapshots) == 0 || number(snapshots[0].Index) != 0 {
		return false
	}
	log, err := wal.OpenForRead(zap.NewNop(), dir, snapshots[0])
	if err != nil {
		return false
	}
	defer log.Close()
	_, state, _, err := log.ReadAll()
	return err == nil && raft.IsEmptyHardState(state)
}

// number returns a field of a message, which is a value in etcd 3.6 and a pointer in 3.7. This program is compiled with both.
func number[T uint64 | *uint64](field T) uint64 {
	if pointer, ok := any(field).(*uint64); ok && pointer != nil {
		return *pointer
	}
	value, _ := any(field).(uint64)
	return value
}

// database is what the guards need to know of a member's database.
type database struct {
	applied uint64 // the index of the last entry that was applied; 0 if it was never used
	members int
}

// readDatabase reads the database in the directory member. known is false if it is missing or damaged, or if a running
// etcd has locked it.
func readDatabase(member string) (d database, known bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped, and damaged pages point anywhere
	defer func() {
		if recover() != nil {
			d, known = database{}, false
		}
	}()
	db, err := bolt.Open(filepath.Join(member, "snap", "db"), 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return d, false
	}
	defer db.Close()
	err = db.View(func(tx *bolt.Tx) error {
		if meta := tx.Bucket(schema.Meta.Name()); meta != nil {
			if index := meta.Get(schema.MetaConsistentIndexKeyName); len(index) == 8 {
				d.applied = binary.BigEndian.Uint64(index)
			}
		}
		if members := tx.Bucket(schema.Members.Name()); members != nil {
			d.members = members.Stats().KeyN
		}
		return nil
	})
	return d, err == nil
}

func removeAndSync(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return syncFile(filepath.Dir(path), 0)
}
