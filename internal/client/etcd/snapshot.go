package etcd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/slipway/slipway/internal/base/durable"
)

// Snapshot saves a snapshot of the member's database to path, atomically and with mode 0600, and returns its size in
// bytes. It verifies the SHA-256 checksum that etcd appends. The checksum stays in the file for etcdutl.
// https://github.com/etcd-io/etcd/blob/v3.6.0/server/etcdserver/api/v3rpc/maintenance.go
func (c *Client) Snapshot(ctx context.Context, path string) (size int64, err error) {
	return c.SnapshotChecked(ctx, path, nil, nil)
}

// SnapshotChecked is like [Client.Snapshot] with two hooks, which may be nil. progress gets the number of bytes
// received so far. check gets the path of the temporary file; if check fails, nothing is saved.
func (c *Client) SnapshotChecked(
	ctx context.Context, path string, progress func(bytes int64), check func(draft string) error,
) (size int64, err error) {
	stream, err := c.api.Snapshot(ctx)
	if err != nil {
		return 0, fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
	}
	defer stream.Close()
	return SaveSnapshot(path, func(to io.Writer) error {
		if _, err := io.Copy(to, &progressReader{Reader: stream, progress: progress}); err != nil {
			return fmt.Errorf("etcd %s: snapshot: %w", c.endpoint, err)
		}
		return nil
	}, check)
}

// SaveSnapshot saves the snapshot that write produces to path, atomically and with mode 0600, and returns its size in bytes. It
// verifies the checksum first, and then calls check, unless that is nil, with the temporary file. If either fails,
// nothing is saved.
func SaveSnapshot(path string, write func(io.Writer) error, check func(draft string) error) (size int64, err error) {
	out, err := durable.Create(path, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, out.Discard()) }() // nothing where it was put in its place
	if err := write(out); err != nil {
		return 0, err
	}
	if size, err = CheckSnapshot(out.File); err != nil {
		return 0, fmt.Errorf("the snapshot of etcd: %w: try again", err)
	}
	if check != nil {
		if err := check(out.Name()); err != nil {
			return 0, err
		}
	}
	return size, out.Commit()
}

// progressReader reports how many bytes were read so far.
type progressReader struct {
	io.Reader
	read     int64
	progress func(int64)
}

func (c *progressReader) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.read += int64(n)
	if c.progress != nil {
		c.progress(c.read)
	}
	return n, err
}

// CheckSnapshot verifies the SHA-256 checksum at the end of a snapshot file, and returns the size of the file in bytes.
func CheckSnapshot(f *os.File) (size int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	const least = 512
	size = info.Size()
	if size%least != sha256.Size {
		return 0, fmt.Errorf("%d bytes are no database with its sum", size)
	}
	h := sha256.New()
	if _, err := io.Copy(h, io.NewSectionReader(f, 0, size-sha256.Size)); err != nil {
		return 0, err
	}
	want := make([]byte, sha256.Size)
	if _, err := f.ReadAt(want, size-sha256.Size); err != nil {
		return 0, err
	}
	if !bytes.Equal(want, h.Sum(nil)) {
		return 0, errors.New("it is damaged, by the sum at its end")
	}
	return size, nil
}
