package etcd

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/storage/schema"
)

// Hash is a checksum of a member's keys and values up to a revision. If two hashes are [Hash.Comparable] and their sums
// differ, one of the members is corrupt.
// https://etcd.io/docs/v3.6/op-guide/data_corruption/
type Hash struct {
	Sum       uint32
	Revision  int64 // the last revision that is hashed
	Compacted int64 // the revision of the last compaction
}

// String returns the sum as eight hexadecimal digits.
func (h Hash) String() string { return fmt.Sprintf("%08x", h.Sum) }

// Comparable reports whether both hashes cover the same range of revisions, so that their sums must be equal.
func (h Hash) Comparable(other Hash) bool {
	return h.Revision == other.Revision && h.Compacted == other.Compacted
}

// ErrCompacted means that the requested revision is older than the member's last compaction.
var ErrCompacted = errors.New("it is compacted")

// hashTimeout is longer than other timeouts, because the member reads its whole database.
const hashTimeout = 2 * time.Minute

// HashKV returns the hash of the member's data up to revision, or up to the newest one if revision is 0. It needs no
// quorum. The error wraps [ErrCompacted] if the revision is compacted.
func (c *Client) HashKV(ctx context.Context, revision int64) (Hash, error) {
	ctx, cancel := context.WithTimeout(ctx, hashTimeout)
	defer cancel()
	h, err := c.api.HashKV(ctx, c.endpoint, revision)
	if errors.Is(err, rpctypes.ErrCompacted) {
		return Hash{}, fmt.Errorf("etcd %s: hash of revision %d: %w", c.endpoint, revision, ErrCompacted)
	}
	if err != nil {
		return Hash{}, fmt.Errorf("etcd %s: hash of revision %d: %w", c.endpoint, revision, err)
	}
	return Hash{Sum: h.Hash, Revision: h.HashRevision, Compacted: h.CompactRevision}, nil
}

// HashFile returns the hash of the data in a database or snapshot file, as [Client.HashKV] computes it for the last revision.
func HashFile(path string) (Hash, error) {
	x, err := readIndex(path)
	if err != nil {
		return Hash{}, fmt.Errorf("hash of the database: %w", err)
	}
	return x.hash()
}

// hash covers all entries since the compaction, and of the earlier ones those that are live. Without any live one, etcd
// covers all.
// https://github.com/etcd-io/etcd/blob/v3.7.5/server/storage/mvcc/hash.go
func (x *index) hash() (Hash, error) {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
	sum.Write(schema.Key.Name())
	err := x.each(func(e entry) error {
		isCompacted := e.main() <= x.compacted && len(x.live) > 0 && !x.isLive(e)
		isLastDeletion := e.main() == x.compacted && e.isDeletion()
		if !isCompacted && !isLastDeletion {
			sum.Write(e.revision)
			sum.Write(e.stored)
		}
		return nil
	})
	return Hash{Sum: sum.Sum32(), Revision: x.revision(), Compacted: x.compacted}, err
}

// revision returns the revision that a member has when it starts from the file.
func (x *index) revision() int64 { return max(1, x.last, x.compacted) }
