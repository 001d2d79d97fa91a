package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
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

// HashFile returns the hash of the data in a database or snapshot file, as [Client.HashKV] computes it. etcd's code
// writes to the file that it opens, so HashFile works on a temporary copy in the same directory.
func HashFile(path string) (h Hash, err error) {
	in, err := os.Open(path)
	if err != nil {
		return Hash{}, err
	}
	defer in.Close()
	out, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".look-*") // of mode 0600
	if err != nil {
		return Hash{}, err
	}
	defer os.Remove(out.Name())
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Close()); err != nil {
		return Hash{}, fmt.Errorf("copy %s to look into it: %w", path, err)
	}
	return hashDatabase(out.Name())
}

// hashDatabase hashes as etcdutl does. etcd's code panics on a damaged database, and on keys with a lease unless it has
// a lessor, so it gets a fake one.
// https://github.com/etcd-io/etcd/blob/v3.6.0/etcdutl/etcdutl/hashkv_command.go
func hashDatabase(path string) (h Hash, err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("the database is damaged: %v", why)
		}
	}()
	config := backend.DefaultBackendConfig(zap.NewNop())
	config.Path = path
	b := backend.New(config)
	defer func() { err = errors.Join(err, b.Close()) }()
	store := mvcc.NewStore(zap.NewNop(), b, &lease.FakeLessor{}, mvcc.StoreConfig{})
	defer func() { err = errors.Join(err, store.Close()) }()
	found, _, err := mvcc.NewHashStorage(zap.NewNop(), store).HashByRev(0)
	if err != nil {
		return Hash{}, fmt.Errorf("hash of the database: %w", err)
	}
	return Hash{Sum: found.Hash, Revision: found.Revision, Compacted: found.CompactRevision}, nil
}
