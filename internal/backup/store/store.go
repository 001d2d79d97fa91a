// Package store stores backup archives in a directory or in an S3-compatible object store.
package store

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"time"

	"github.com/slipway/slipway/internal/base/durable"
)

// Store is a flat collection of named files. It is safe for concurrent use.
//
// A name has no slash and does not begin with a dot. A store ignores other files in the same location. Errors wrap
// [fs.ErrNotExist] for a missing file, and [fs.ErrPermission] if access is denied.
type Store interface {
	// Put atomically stores the local file at path under name. If name exists, Put changes nothing and returns
	// [fs.ErrExist].
	Put(ctx context.Context, name, path string) error
	// List returns the files in the store, sorted by name.
	List(ctx context.Context) ([]Entry, error)
	// Read returns a reader for up to length bytes of a file, starting at offset. A negative length reads to the end.
	Read(ctx context.Context, name string, offset, length int64) (io.ReadCloser, error)
	// Delete deletes one file.
	Delete(ctx context.Context, name string) error
	// Path returns the path or URL of a file, for display. With an empty name it returns that of the store.
	Path(name string) string
}

// IsLocal reports whether s is a local directory, which is cheap to read.
func IsLocal(s Store) bool {
	_, near := s.(dir)
	return near
}

// Entry describes one file in a [Store].
type Entry struct {
	Name     string
	Size     int64 // bytes
	Modified time.Time
}

// PutVerified stores the file at path under name, reads it back, and compares the checksums. If they differ, it deletes the
// stored file and returns an error. If name exists, it changes nothing, and succeeds only if the content is the same: an
// upload whose answer was lost is repeated, and then meets itself. No other writer may use the name.
func PutVerified(ctx context.Context, s Store, name, path string) error {
	taken := s.Put(ctx, name, path)
	if taken != nil && !errors.Is(taken, fs.ErrExist) {
		return taken
	}
	want, err := sumOf(os.Open(path))
	if err != nil {
		return err
	}
	got, err := sumOf(s.Read(ctx, name, 0, -1))
	if taken != nil && got != want {
		return taken
	}
	if err != nil {
		return fmt.Errorf("read %s back: %w", s.Path(name), err)
	}
	if got != want {
		return errors.Join(fmt.Errorf("%s does not give back what was written: sha256 %x, expected %x", s.Path(name), got, want), s.Delete(ctx, name))
	}
	return nil
}

func sumOf[R io.ReadCloser](r R, err error) (sum [sha256.Size]byte, _ error) {
	if err != nil {
		return sum, err
	}
	h := sha256.New()
	_, err = io.Copy(h, r)
	return [sha256.Size]byte(h.Sum(nil)), errors.Join(err, r.Close())
}

// ErrTooLarge means that a file exceeds the size limit given to [Fetch].
var ErrTooLarge = errors.New("it is too large")

// Fetch atomically copies the named file from s to path, with mode 0600. If the file has more than most bytes, Fetch
// returns [ErrTooLarge] and leaves nothing at path.
func Fetch(ctx context.Context, s Store, name, path string, most int64) (err error) {
	r, err := s.Read(ctx, name, 0, -1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	out, err := durable.Create(path, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Discard()) }() // nothing where it was put in its place
	n, err := io.Copy(out, io.LimitReader(r, max(0, most)+1))
	if err != nil {
		return fmt.Errorf("read %s: %w", s.Path(name), err)
	}
	if n > most {
		return fmt.Errorf("read %s: %w: expected %d bytes at most", s.Path(name), ErrTooLarge, most)
	}
	return out.Commit()
}

// validName reports whether a store accepts name.
func validName(name string) bool {
	return regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.:-]{0,254}$`).MatchString(name)
}

func checkName(name string) error {
	if !validName(name) {
		return fmt.Errorf("%q is no name for a backup: expected letters, digits and _ . : -", name)
	}
	return nil
}

func notThere(s Store, name string) error {
	return &fs.PathError{Op: "read", Path: s.Path(name), Err: fs.ErrNotExist}
}
func isThere(s Store, name string) error {
	return &fs.PathError{Op: "write", Path: s.Path(name), Err: fs.ErrExist}
}
