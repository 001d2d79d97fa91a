package etcd

import (
	"errors"
	"fmt"
	"runtime/debug"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
)

// BumpRevision raises the revision of the database file at path to the revision to, and schedules a compaction there.
// No member may use the file. It fails unless to is above the current revision.
//
// Watchers that have seen later revisions than the file has must then list everything again. etcdutl snapshot restore
// does the same with --bump-revision --mark-compacted.
// https://github.com/etcd-io/etcd/blob/v3.6.16/etcdutl/snapshot/v3_snapshot.go
func BumpRevision(path string, to int64) (err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("raise the revision of %s: %v", path, why)
		}
	}()
	last, _, err := readRevisions(path)
	if err != nil {
		return fmt.Errorf("raise the revision of %s: %w", path, err)
	}
	if last >= to {
		return fmt.Errorf("raise the revision of %s to %d: it is at %d", path, to, last)
	}
	config := backend.DefaultBackendConfig(zap.NewNop())
	config.Path = path
	b := backend.New(config)
	defer func() { err = errors.Join(err, b.Close()) }() // which commits
	tx := b.BatchTx()
	tx.LockOutsideApply()
	defer tx.Unlock()
	tx.UnsafePut(schema.Key, mvcc.RevToBytes(mvcc.Revision{Main: to}, mvcc.NewRevBytes()), []byte{})
	mvcc.UnsafeSetScheduledCompact(tx, to)
	return nil
}

// ReadRevision returns the last revision in the database file at path. No member may use the file. A damaged file
// causes an error, not a crash.
func ReadRevision(path string) (last int64, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true)) // the file is mapped, and damaged pages point anywhere
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("%s is damaged: %v", path, why)
		}
	}()
	last, _, err = readRevisions(path)
	return last, err
}
