package etcd

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/coreos/go-semver/semver"
	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/txn"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"

	"github.com/slipway/slipway/internal/base/boltfile"
	"github.com/slipway/slipway/internal/base/scratch"
)

// Salvage writes a snapshot of the data of a member that does not run. path is its database, its directory "member", or
// the directory above that. Of a directory, the snapshot also has the writes that are only in the write-ahead log.
//
// It refuses damaged data, and needs no etcd. It works on copies in the directory temp. The same data gives the same
// bytes, so that an interrupted restore recognises it.
func Salvage(ctx context.Context, path, temp string, to io.Writer) (err error) {
	database, log, err := findData(path)
	if err != nil {
		return err
	}
	applied, err := checkDatabase(database)
	if err != nil {
		return err
	}
	var requests []*pb.InternalRaftRequest
	if log != "" {
		if requests, err = readRequests(log, applied); err != nil {
			return fmt.Errorf("%s is damaged: %w; %s alone can be restored, without the last writes", log, err, database)
		}
	}
	if len(requests) == 0 {
		return writeWithSum(database, to)
	}
	dir, err := scratch.New(temp, "slipway-salvage-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	for _, name := range []string{"replayed", "result"} {
		f, err := os.Open(database)
		if err != nil {
			return err
		}
		if err := errors.Join(dir.Receive(name, f), f.Close()); err != nil {
			return err
		}
	}
	// etcd's code compacts and commits in the background, so the bytes of its file differ from run to run.
	if err := replay(ctx, dir.Path("replayed"), requests); err != nil {
		return fmt.Errorf("replay %s: %w", log, err)
	}
	if err := addMissing(dir.Path("result"), dir.Path("replayed")); err != nil {
		return err
	}
	return writeWithSum(dir.Path("result"), to)
}

// findData returns the database and the log directory for the path of [Salvage]. log is "" if path is a file.
func findData(path string) (database, log string, err error) {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() {
		return path, "", err
	}
	if _, err := os.Stat(filepath.Join(path, "member")); err == nil {
		path = filepath.Join(path, "member")
	}
	return filepath.Join(path, "snap", "db"), filepath.Join(path, "wal"), nil
}

// checkDatabase reads the whole database at path, and returns the index of the last entry that was applied to it.
func checkDatabase(path string) (applied uint64, err error) {
	if err = boltfile.Check(path); err == nil {
		applied, err = AppliedIndex(path)
	}
	if err != nil {
		return 0, fmt.Errorf("%s: %w", path, err)
	}
	return applied, nil
}

// readRequests returns the requests in the log at dir that follow the entry applied. Like [CommitWAL], it takes all
// entries for committed.
func readRequests(dir string, applied uint64) (requests []*pb.InternalRaftRequest, err error) {
	defer func() { // etcd's code panics at records that it cannot make sense of
		if why := recover(); why != nil {
			err = fmt.Errorf("%v", why)
		}
	}()
	from, err := lastSnapshot(dir)
	if err != nil {
		return nil, err
	}
	if from.GetIndex() > applied {
		return nil, fmt.Errorf("it begins after entry %d, and the database ends with entry %d", from.GetIndex(), applied)
	}
	w, err := wal.OpenForRead(zap.NewNop(), dir, from)
	if err != nil {
		return nil, err
	}
	defer w.Close()
	_, _, entries, err := w.ReadAll()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if e.GetIndex() <= applied || e.GetType() != raftpb.EntryNormal {
			continue
		}
		r := new(pb.InternalRaftRequest)
		if err := proto.Unmarshal(e.GetData(), r); err != nil {
			return nil, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
		}
		requests = append(requests, r)
	}
	return requests, nil
}

// noCluster tells etcd's lessor that the cluster's version is unknown.
type noCluster struct{}

func (noCluster) Version() *semver.Version { return nil }

// replay applies the requests that change keys or leases to the database at path.
func replay(ctx context.Context, path string, requests []*pb.InternalRaftRequest) (err error) {
	defer func() {
		if why := recover(); why != nil {
			err = fmt.Errorf("the database is damaged: %v", why)
		}
	}()
	log := zap.NewNop()
	config := backend.DefaultBackendConfig(log)
	config.Path = path
	b := backend.New(config)
	defer func() { err = errors.Join(err, b.Close()) }() // which commits
	leases := lease.NewLessor(log, b, noCluster{}, lease.LessorConfig{})
	defer leases.Stop()
	store := mvcc.NewStore(log, b, leases, mvcc.StoreConfig{})
	defer func() { err = errors.Join(err, store.Close()) }()
	for _, r := range requests {
		// An error is the answer that the client got, such as "lease not found". The request has changed nothing then.
		switch {
		case r.Put != nil:
			_, _, _ = txn.Put(ctx, log, leases, store, r.Put)
		case r.DeleteRange != nil:
			_, _, _ = txn.DeleteRange(ctx, log, store, r.DeleteRange)
		case r.Txn != nil:
			_, _, _ = txn.Txn(ctx, log, r.Txn, false, store, leases, true)
		case r.LeaseGrant != nil:
			_, _ = leases.Grant(lease.LeaseID(r.LeaseGrant.ID), r.LeaseGrant.TTL)
		case r.LeaseRevoke != nil:
			_ = leases.Revoke(lease.LeaseID(r.LeaseRevoke.ID))
		}
	}
	return ctx.Err()
}

// addMissing gives the database at path the revisions and the leases that only the database at from has.
func addMissing(path, from string) (err error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{NoSync: true, NoFreelistSync: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	return boltfile.View(from, func(source *bbolt.Tx) error {
		// A transaction writes its buckets in random order, so each has its own.
		for _, name := range [][]byte{[]byte("key"), []byte("lease")} {
			err := db.Update(func(tx *bbolt.Tx) error {
				b, err := tx.CreateBucketIfNotExists(name)
				if err != nil {
					return err
				}
				return source.Bucket(name).ForEach(func(key, value []byte) error {
					if b.Get(key) != nil {
						return nil
					}
					return b.Put(key, value)
				})
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// writeWithSum writes the database at path, and then its checksum. That makes it a snapshot.
func writeWithSum(path string, to io.Writer) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	sum := sha256.New()
	if _, err := io.Copy(io.MultiWriter(to, sum), f); err != nil {
		return err
	}
	_, err = to.Write(sum.Sum(nil))
	return err
}
