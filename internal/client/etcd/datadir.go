package etcd

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/slipway/slipway/internal/base/boltfile"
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
	last, err := ReadRevision(path)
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

// DropKeys deletes every revision of the keys that begin with prefix from the database file at path. No member may use the
// file. It writes no tombstones, so the last revision must be marked as compacted, as [BumpRevision] leaves it.
func DropKeys(path, prefix string) (err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("%s is damaged: %v", path, why)
		}
	}()
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return db.Update(func(tx *bbolt.Tx) error {
		keys := tx.Bucket(schema.Key.Name())
		var revisions [][]byte
		err := keys.ForEach(func(revision, value []byte) error {
			var kv mvccpb.KeyValue
			err := proto.Unmarshal(value, &kv)
			if bytes.HasPrefix(kv.Key, []byte(prefix)) {
				revisions = append(revisions, bytes.Clone(revision))
			}
			return err
		})
		for _, revision := range revisions {
			err = errors.Join(err, keys.Delete(revision))
		}
		return err
	})
}

// ReadRevision returns the last revision in the database file at path. No member may use the file. A damaged file
// causes an error, not a crash.
func ReadRevision(path string) (last int64, err error) {
	err = boltfile.View(path, func(tx *bbolt.Tx) error {
		keys := tx.Bucket(schema.Key.Name())
		if keys == nil {
			return errors.New("it is no database of etcd's: it has no keys")
		}
		key, _ := keys.Cursor().Last()
		if len(key) >= revisionSize {
			last = int64(binary.BigEndian.Uint64(key))
		}
		if last == 0 {
			return errors.New("it has no revision")
		}
		return nil
	})
	return last, err
}

// AppliedIndex returns the index of the last entry of the raft log that was applied to the database at path, or 0. It
// fails like [boltfile.View].
func AppliedIndex(path string) (index uint64, err error) {
	err = boltfile.View(path, func(tx *bbolt.Tx) error {
		if meta := tx.Bucket(schema.Meta.Name()); meta != nil {
			if b := meta.Get(schema.MetaConsistentIndexKeyName); len(b) == 8 {
				index = binary.BigEndian.Uint64(b)
			}
		}
		return nil
	})
	return index, err
}

// LogPosition is the term and index of an entry in a member's raft log. Of two members, the one with the later last entry has
// every acknowledged write that the other has. Raft elects leaders by the same rule.
type LogPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// CommitWAL marks every entry of the write-ahead log in dir as committed, and returns the position of the last one. The
// member must not run.
//
// etcd with --force-new-cluster drops uncommitted entries. A member learns of a commit only with the next message and
// does not sync that, so without this step the last acknowledged writes could be lost.
func CommitWAL(dir string) (last LogPosition, err error) {
	defer func() { // its code panics at records that it cannot make sense of
		if why := recover(); why != nil {
			err = fmt.Errorf("the log is damaged: %v", why)
		}
	}()
	last, err = commitLog(dir)
	if errors.Is(err, io.ErrUnexpectedEOF) && wal.Repair(zap.NewNop(), dir) { // cut off in the middle of a write; etcd does the same
		last, err = commitLog(dir)
	}
	if err != nil {
		return LogPosition{}, fmt.Errorf("the log is damaged: %w", err)
	}
	return last, nil
}

// lastSnapshot returns the place from which a member reads the log in dir.
func lastSnapshot(dir string) (*walpb.Snapshot, error) {
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return nil, err
	}
	if len(snapshots) == 0 {
		return nil, errors.New("it has no beginning")
	}
	return snapshots[len(snapshots)-1], nil
}

func commitLog(dir string) (last LogPosition, err error) {
	from, err := lastSnapshot(dir)
	if err != nil {
		return last, err
	}
	w, err := wal.Open(zap.NewNop(), dir, from)
	if err != nil {
		return last, err
	}
	defer func() { err = errors.Join(err, w.Close()) }() // which syncs
	_, state, entries, err := w.ReadAll()
	if err != nil {
		return last, err
	}
	last = LogPosition{from.GetTerm(), from.GetIndex()}
	if len(entries) > 0 {
		end := entries[len(entries)-1]
		last = LogPosition{end.GetTerm(), end.GetIndex()}
	}
	if state.GetCommit() >= last.Index {
		return last, nil
	}
	return last, w.Save(&raftpb.HardState{Term: proto.Uint64(state.GetTerm()), Vote: proto.Uint64(state.GetVote()), Commit: proto.Uint64(last.Index)}, nil)
}
