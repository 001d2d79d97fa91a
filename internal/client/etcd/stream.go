package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
)

// StreamSnapshot writes a snapshot of the member's database into to, and returns the hash of its data. It verifies the
// checksum, which only proves that the transfer was intact, and compares the hash with the member's own at the same
// revision. The output is valid only if the error is nil. temp and readers are as for [PassSnapshot].
//
// If the member has compacted meanwhile, the hashes cannot be compared. The error then wraps [ErrCompacted], and the
// hash is returned with it.
func (c *Client) StreamSnapshot(ctx context.Context, to io.Writer, temp string, readers ...func(path string)) (found Hash, err error) {
	stream, err := c.api.Snapshot(ctx)
	if err != nil {
		return found, fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
	}
	defer stream.Close()
	found, err = PassSnapshot(to, temp, func(w io.Writer) error {
		_, err := io.Copy(w, stream)
		return err
	}, readers...)
	if err != nil {
		return found, fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
	}
	own, err := c.HashKV(ctx, found.Revision)
	switch {
	case err != nil:
		return found, err
	case !own.Comparable(found):
		return found, fmt.Errorf("etcd %s: since it gave a snapshot, %w", c.endpoint, ErrCompacted)
	case own.Sum != found.Sum:
		return found, fmt.Errorf("etcd %s: the snapshot's data is not what the member holds: it has the hash %s at revision %d, and the member's is %s: "+
			"its disk or memory may be failing; `slipway etcd status` says whether the members agree", c.endpoint, found, found.Revision, own)
	}
	return found, nil
}

// PassSnapshot passes the snapshot that write produces on into to, verifies its checksum, and returns the hash of its
// data. The output is valid only if the error is nil.
//
// etcd's code can hash only a file, so the directory temp needs room for one copy. That file has no name: nobody finds
// it, and it is gone when the process ends, even by a kill. readers get its path before it is hashed.
func PassSnapshot(to io.Writer, temp string, write func(io.Writer) error, readers ...func(path string)) (_ Hash, err error) {
	f, err := os.CreateTemp(temp, ".slipway-snapshot-")
	if err != nil {
		return Hash{}, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := os.Remove(f.Name()); err != nil {
		return Hash{}, err
	}
	if err := write(io.MultiWriter(f, to)); err != nil {
		return Hash{}, err
	}
	if _, err := CheckSnapshot(f); err != nil {
		return Hash{}, fmt.Errorf("%w: try again", err)
	}
	path := fmt.Sprintf("/dev/fd/%d", f.Fd())
	for _, read := range readers {
		read(path)
	}
	return hashDatabase(path)
}
