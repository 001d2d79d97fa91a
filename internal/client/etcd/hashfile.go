package etcd

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"
)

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
