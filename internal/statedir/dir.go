// Package statedir manages the state directory on the operator's machine. The directory holds a cluster's keys and
// certificates, and JSON records of earlier runs. Only one process at a time may write to it.
package statedir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/gofrs/flock"

	"github.com/slipway/slipway/internal/base/durable"
)

// Dir is an open state directory. Its methods are not safe for concurrent use.
type Dir struct {
	// KeysInMemory makes Save write nothing, so that no key reaches the disk.
	KeysInMemory bool

	path string
	lock *flock.Flock // nil if the directory is read-only or closed
}

// Open opens and locks the state directory at path, and creates it with mode 0700 if needed. It completes an
// interrupted [Dir.Save]. It fails if other users can access the directory, if another process holds the lock, or if
// the directory has another format. The caller must call [Dir.Close].
func Open(path string) (*Dir, error) {
	path = filepath.Clean(path)
	if err := durable.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("make the state directory: %w", err)
	}
	if err := checkModes(path); err != nil {
		return nil, err
	}
	lock, err := acquire(path)
	if err != nil {
		return nil, err
	}
	d := &Dir{path: path, lock: lock}
	if err := d.checkFormat(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	if err := d.recover(); err != nil {
		return nil, errors.Join(fmt.Errorf("complete what was being saved in %s: %w", path, err), d.Close())
	}
	if err := d.ignoreInGit(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	return d, nil
}

// ignoreInGit gives the directory a .gitignore that excludes all of it, unless it has one.
func (d *Dir) ignoreInGit() error {
	path := d.at(".gitignore")
	if _, err := os.Lstat(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return durable.WriteFile(path, []byte("# This directory holds the keys of a cluster.\n*\n"), 0o600)
}

// OpenReadOnly opens the state directory at path for reading, without the lock, so another process may be using it. Reads never
// see a partial [Dir.Save]. A missing directory reads as empty.
func OpenReadOnly(path string) (*Dir, error) {
	path = filepath.Clean(path)
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return &Dir{path: path}, nil
	}
	if err := checkModes(path); err != nil {
		return nil, err
	}
	d := &Dir{path: path}
	if err := d.checkFormat(); err != nil {
		return nil, err
	}
	return d, nil
}

// Path returns the path of the state directory.
func (d *Dir) Path() string { return d.path }

// Close releases the directory's lock. It does nothing if the directory is read-only or already closed.
func (d *Dir) Close() error {
	if d.lock == nil {
		return nil
	}
	lock := d.lock
	d.lock = nil
	return release(lock, d.path)
}

// MoveAside renames the state directory to the path to, and closes it. The old path is then free for a new cluster.
func (d *Dir) MoveAside(to string) error {
	if err := d.writable(); err != nil {
		return err
	}
	if err := durable.Rename(d.path, to); err != nil {
		return fmt.Errorf("move the state directory aside: %w", err)
	}
	d.path = filepath.Clean(to)
	return d.Close()
}

func (d *Dir) writable() error {
	if d.lock == nil {
		return fmt.Errorf("state directory %s is open for reading only", d.path)
	}
	return nil
}

func (d *Dir) at(name string) string { return filepath.Join(d.path, filepath.FromSlash(name)) }
