// Package scratch creates temporary directories, and checks for free disk space. If a killed process leaves a directory
// behind, the next [New] with the same parent and prefix deletes it.
package scratch

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
)

const lockName = "lock"

// Dir is a temporary directory of mode 0700, which this process holds locked until [Dir.Remove].
type Dir struct {
	path string
	lock *flock.Flock
}

// New creates and locks a temporary directory in parent, with a name that begins with prefix. It first deletes the
// current user's directories with that prefix that no process holds any more.
func New(parent, prefix string) (*Dir, error) {
	if err := sweep(parent, prefix); err != nil {
		return nil, err
	}
	path, err := os.MkdirTemp(parent, prefix)
	if err != nil {
		return nil, err
	}
	d := &Dir{path, flock.New(filepath.Join(path, lockName), flock.SetPermissions(0o600))}
	if got, err := d.lock.TryLock(); err != nil || !got {
		return nil, errors.Join(fmt.Errorf("lock %s: it is taken already", path), err, rmtree.RemoveAll(path))
	}
	return d, nil
}

// Path returns the path of the file name in the directory.
func (d *Dir) Path(name string) string { return filepath.Join(d.path, name) }

// Remove deletes the directory with its contents, and releases its lock.
func (d *Dir) Remove() error { return errors.Join(rmtree.RemoveAll(d.path), d.lock.Close()) }

// sweep deletes folders whose run has ended. Those of other users are left alone, also by root: the parent may be /tmp,
// and what lies in their folders under the lock's name may be a link to anything.
func sweep(parent, prefix string) error {
	entries, err := os.ReadDir(parent)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) {
			continue
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			continue // its run has just ended
		}
		if err != nil {
			return err
		}
		if int(info.Sys().(*syscall.Stat_t).Uid) != os.Geteuid() {
			continue
		}
		path := filepath.Join(parent, e.Name())
		lock := flock.New(filepath.Join(path, lockName), flock.SetFlag(os.O_RDWR|syscall.O_NOFOLLOW))
		got, err := lock.TryLock()
		if err != nil || !got { // held, or without a lock: then it is no folder of ours, or one that is just being made
			continue
		}
		if err := errors.Join(rmtree.RemoveAll(path), lock.Close()); err != nil {
			return fmt.Errorf("delete what a run before left: %w", err)
		}
	}
	return nil
}

// Receive copies from into the file name in the directory, with mode 0600. It fails if the copy would leave less than
// [ReservedBytes] bytes free.
func (d *Dir) Receive(name string, from io.Reader) error {
	free, err := FreeBytes(d.path)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(d.Path(name), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	n, err := io.Copy(f, io.LimitReader(from, free-ReservedBytes))
	if n >= free-ReservedBytes {
		err = fmt.Errorf("there is no room for %s", f.Name())
	}
	return errors.Join(err, f.Close())
}

// ReservedBytes is the disk space that large writes must leave free, in bytes. etcd's data, images and logs may share the file
// system.
const ReservedBytes = 512 << 20

// CheckFreeSpace returns an error unless the file system of path has room for bytes plus [ReservedBytes]. path need not exist yet. what
// names the data in the error. free measures the space: pass [FreeBytes], except in tests.
func CheckFreeSpace(path, what string, bytes int64, free func(path string) (int64, error)) error {
	at := path
	for {
		_, err := os.Stat(at)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) || at == filepath.Dir(at) {
			return fmt.Errorf("see whether there is room for %s: %w", what, err)
		}
		at = filepath.Dir(at)
	}
	there, err := free(at)
	if err != nil {
		return fmt.Errorf("see whether there is room for %s: %s: %w", what, at, err)
	}
	if need := bytes + ReservedBytes; there < need {
		return fmt.Errorf("there is no room for %s in %s: %d MB are free on its file system, and %d MB are needed, of which %d stay free for etcd and all else that writes there: "+
			"delete what is not needed, or make it larger", what, path, there>>20, need>>20, int64(ReservedBytes)>>20)
	}
	return nil
}

// FreeBytes returns the available bytes on the file system of path, without the blocks that are reserved for root.
func FreeBytes(path string) (int64, error) {
	var on unix.Statfs_t
	if err := unix.Statfs(path, &on); err != nil {
		return 0, err
	}
	block := uint64(on.Bsize)
	return int64(min(on.Bavail, math.MaxInt64/block) * block), nil // file systems that know no bounds say so in large numbers
}
