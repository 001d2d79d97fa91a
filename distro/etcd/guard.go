package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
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
	if recorded || err != nil {
		return err
	}
	used, _ := isDatabaseUsed(member) // restored data, and that of kubeadm, is in use before the first record
	switch _, err := os.Stat(mark + startedSuffix); {
	case err == nil || used:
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
