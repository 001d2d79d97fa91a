package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/pipe"
)

// Passed describes a snapshot that was checked on its way.
type Passed struct {
	Hash
	Checksum
}

// Passage says what happens to a snapshot on its way.
type Passage struct {
	To io.Writer // gets it packed with zstd; the output is valid only if no error is returned
	// Temp is a directory with room for one unpacked copy, because only a file can be hashed. That file has no name: nobody
	// finds it, and it is gone when the process ends, even by a kill.
	Temp     string
	Progress func(bytes int64) // gets the unpacked size so far; optional
	Read     func(path string) // gets the path of the copy; optional

	indexed func(revision int64) // gets the snapshot's revision before its hash is known; optional
}

// WriteSnapshot writes a snapshot of the member's database into to, packed with zstd. It checks nothing.
func (c *Client) WriteSnapshot(ctx context.Context, to io.Writer) error {
	if c.hasNearby(ctx) {
		return c.nearby.WriteSnapshot(ctx, to)
	}
	stream, err := c.api.Snapshot(ctx)
	if err != nil {
		return err
	}
	defer stream.Close()
	return pipe.Compress(to, pipe.Copier(stream))
}

// StreamSnapshot is [PassSnapshot] for the member's database. The checksum only proves that the transfer was intact, so it
// also compares the hash with the member's own at the same revision.
//
// If the member has compacted meanwhile, the hashes cannot be compared. The error then wraps [ErrCompacted], and the
// result is returned with it.
func (c *Client) StreamSnapshot(ctx context.Context, p Passage) (Passed, error) {
	var own Hash
	var hashing errgroup.Group // the member hashes while this process does
	p.indexed = func(revision int64) {
		hashing.Go(func() (err error) {
			defer exit.OnPanic()
			own, err = c.HashKV(ctx, revision)
			return err
		})
	}
	found, err := PassSnapshot(p, func(w io.Writer) error { return c.WriteSnapshot(ctx, w) })
	switch unhashed := hashing.Wait(); {
	case err != nil:
		return found, fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
	case unhashed != nil:
		return found, unhashed
	case !own.Comparable(found.Hash):
		return found, fmt.Errorf("etcd %s: since it gave a snapshot, %w", c.endpoint, ErrCompacted)
	case own.Sum != found.Sum:
		return found, fmt.Errorf("etcd %s: the snapshot's data is not what the member holds: it has the hash %s at revision %d, and the member's is %s: "+
			"its disk or memory may be failing; `slipway etcd status` says whether the members agree", c.endpoint, found.Hash, found.Revision, own)
	}
	return found, nil
}

// PassSnapshot passes on the packed snapshot that write produces. It verifies that it unpacks, and its checksum.
func PassSnapshot(p Passage, write func(packed io.Writer) error) (found Passed, err error) {
	f, err := os.CreateTemp(p.Temp, ".slipway-snapshot-")
	if err != nil {
		return found, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := os.Remove(f.Name()); err != nil {
		return found, err
	}
	found.Checksum, err = CheckSnapshot(func(sum io.Writer) error {
		unpacked := io.MultiWriter(f, sum, pipe.Counter(p.Progress))
		return pipe.Unpack(unpacked, func(packed io.Writer) error { return write(io.MultiWriter(packed, p.To)) })
	})
	if err != nil {
		return found, err
	}
	path := fmt.Sprintf("/dev/fd/%d", f.Fd())
	x, err := readIndex(path)
	if err != nil {
		return found, err
	}
	if p.indexed != nil {
		p.indexed(x.revision())
	}
	if p.Read != nil {
		p.Read(path)
	}
	found.Hash, err = x.hash()
	return found, err
}
