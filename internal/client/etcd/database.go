package etcd

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/slipway/slipway/internal/base/boltfile"
)

// This file reads a database or snapshot file, with little memory. etcd's own code maps the whole file at once.

// A revision is its main part, a mark and its sub part; one more byte says that the key was deleted there.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/storage/mvcc/revision.go
const revisionSize = 8 + 1 + 8

// entry is one revision of a key. Its slices are valid only during the call that gets it.
type entry struct {
	revision   []byte
	stored     []byte // key and value, in their message
	key, value []byte
}

func (e entry) main() int64 { return int64(binary.BigEndian.Uint64(e.revision)) }

func (e entry) isDeletion() bool { return len(e.revision) > revisionSize }

// keyID stands for a key, and takes less memory.
type keyID [16]byte

func (e entry) keyID() keyID {
	sum := sha256.Sum256(e.key)
	return keyID(sum[:])
}

// The fields of mvccpb.KeyValue. To unmarshal that would copy each value.
const keyField, valueField protowire.Number = 1, 5

func decodeEntry(revision, stored []byte) (entry, error) {
	e := entry{revision: revision, stored: stored}
	if len(revision) < revisionSize {
		return e, errors.New("a revision in it cannot be read")
	}
	for len(stored) > 0 {
		field, _, size := protowire.ConsumeField(stored)
		if size < 0 {
			return e, fmt.Errorf("a value in it cannot be read: %w", protowire.ParseError(size))
		}
		content := stored[protowire.SizeTag(field):size]
		switch field {
		case keyField:
			e.key, _ = protowire.ConsumeBytes(content)
		case valueField:
			e.value, _ = protowire.ConsumeBytes(content)
		}
		stored = stored[size:]
	}
	return e, nil
}

// index knows which entries of a database file hold the present values of their keys.
type index struct {
	path      string
	live      map[keyID][revisionSize]byte
	last      int64  // the revision of the last entry
	compacted int64  // that of the last compaction, which may be unfinished; -1 for none
	storage   string // the version of the storage format; "" before 3.6
}

// readIndex reads the whole file at path.
func readIndex(path string) (*index, error) {
	x := &index{path: path, live: map[keyID][revisionSize]byte{}, compacted: -1}
	if err := boltfile.View(path, x.readMeta); err != nil {
		return nil, err
	}
	return x, x.each(func(e entry) error {
		if x.last = e.main(); e.isDeletion() {
			delete(x.live, e.keyID())
		} else {
			x.live[e.keyID()] = [revisionSize]byte(e.revision)
		}
		return nil
	})
}

func (x *index) readMeta(tx *bbolt.Tx) error {
	if tx.Bucket(schema.Key.Name()) == nil {
		return errors.New("it is no database of etcd's: it has no keys")
	}
	meta := tx.Bucket(schema.Meta.Name())
	if meta == nil {
		return nil
	}
	x.storage = string(meta.Get(schema.MetaStorageVersionName))
	for _, name := range [][]byte{schema.FinishedCompactKeyName, schema.ScheduledCompactKeyName} {
		if revision := meta.Get(name); len(revision) >= revisionSize {
			x.compacted = max(x.compacted, entry{revision: revision}.main())
		}
	}
	return nil
}

// each calls visit for all entries, oldest first.
func (x *index) each(visit func(entry) error) error {
	return boltfile.Each(x.path, schema.Key.Name(), func(revision, stored []byte) error {
		e, err := decodeEntry(revision, stored)
		if err != nil {
			return err
		}
		return visit(e)
	})
}

// isLive reports whether e has the present value of its key.
func (x *index) isLive(e entry) bool { return x.live[e.keyID()] == [revisionSize]byte(e.revision) }
