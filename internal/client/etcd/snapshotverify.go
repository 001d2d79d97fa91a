package etcd

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
)

// VerifiedSnapshot describes a snapshot file whose data has the same hash as its member's.
type VerifiedSnapshot struct {
	Size      int64  // bytes
	Revision  int64  // the last revision in the snapshot
	Compacted int64  // the revision of the member's last compaction; -1 if there was none
	Hash      uint32 // the [Hash.Sum] at Revision
}

// snapshotAttempts is how many snapshots are tried if the member compacts meanwhile. Kubernetes compacts every five
// minutes.
const snapshotAttempts = 3

// SnapshotVerified saves a snapshot to path like [Client.Snapshot], and then compares the hash of its data with the member's own
// hash at the same revision. The file's checksum alone only proves that the transfer was intact. If the hashes differ,
// it returns an error and the caller must delete the file.
func (c *Client) SnapshotVerified(ctx context.Context, path string) (t VerifiedSnapshot, err error) {
	var own Hash
	for range snapshotAttempts {
		if t.Size, err = c.Snapshot(ctx, path); err != nil {
			return t, err
		}
		var compacted int64
		if t.Revision, compacted, err = readRevisions(path); err != nil {
			return t, fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
		}
		own, err = c.HashKV(ctx, t.Revision)
		switch {
		case err == nil && own.Compacted == compacted:
			t.Compacted, t.Hash = own.Compacted, own.Sum
			return t, c.compareHash(path, own)
		case err == nil:
			err = fmt.Errorf("etcd %s: it was compacted while it gave a snapshot", c.endpoint)
		case !errors.Is(err, ErrCompacted):
			return t, err
		}
	}
	return t, err
}

// compareHash returns an error unless the database file at path has the member's hash own.
func (c *Client) compareHash(path string, own Hash) error {
	found, err := HashFile(path)
	if err != nil {
		return fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
	}
	if found != own {
		return fmt.Errorf("etcd %s: the snapshot's data is not what the member holds: it has the hash %08x at revision %d compacted at %d, and the member's is %08x at revision %d compacted at %d: "+
			"its disk or memory may be failing; slipway etcd status says whether the members agree", c.endpoint, found.Sum, found.Revision, found.Compacted, own.Sum, own.Revision, own.Compacted)
	}
	return nil
}

// neverCompacted is the compaction revision that a member reports before its first compaction.
const neverCompacted = -1

// readRevisions returns the last revision in a database file, and the revision of its finished or scheduled compaction.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/storage/mvcc/kvstore.go
func readRevisions(path string) (last, compacted int64, err error) {
	db, err := bbolt.Open(path, 0o400, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return 0, 0, err
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		keys := tx.Bucket([]byte("key"))
		if keys == nil {
			return errors.New("it is no database of etcd's: it has no keys")
		}
		key, _ := keys.Cursor().Last()
		last = mainRevision(key)
		if last == 0 {
			return errors.New("it has no revision")
		}
		if meta := tx.Bucket([]byte("meta")); meta != nil {
			compacted = max(mainRevision(meta.Get([]byte("scheduledCompactRev"))),
				mainRevision(meta.Get([]byte("finishedCompactRev"))))
		}
		if compacted == 0 {
			compacted = neverCompacted
		}
		return nil
	})
	return last, compacted, err
}

// mainRevision is the first part of a revision as the database has it; 0 where there is none.
func mainRevision(b []byte) int64 {
	if len(b) < 8 {
		return 0
	}
	return int64(binary.BigEndian.Uint64(b))
}
