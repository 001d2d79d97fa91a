package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	"go.uber.org/zap"
)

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
	if used, known := isDatabaseUsed(member); used || !known { // the log may have lost its entries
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
	log, err := wal.OpenForRead(zap.NewNop(), dir, walpb.Snapshot{})
	if err != nil {
		return false
	}
	defer log.Close()
	_, state, _, err := log.ReadAll()
	return err == nil && raft.IsEmptyHardState(state)
}

// isDatabaseUsed reports whether an entry was ever applied to the database in the directory member.
// known is false if the database is missing or damaged, or if a running etcd has locked it.
func isDatabaseUsed(member string) (used, known bool) {
	db, err := bolt.Open(filepath.Join(member, "snap", "db"), 0o600, &bolt.Options{ReadOnly: true, Timeout: time.Second})
	if err != nil {
		return false, false
	}
	defer db.Close()
	err = db.View(func(tx *bolt.Tx) error {
		if meta := tx.Bucket(schema.Meta.Name()); meta != nil {
			used = slices.ContainsFunc(meta.Get(schema.MetaConsistentIndexKeyName), func(b byte) bool { return b != 0 })
		}
		return nil
	})
	return used, err == nil
}

func removeAndSync(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	return syncFile(filepath.Dir(path), 0)
}
