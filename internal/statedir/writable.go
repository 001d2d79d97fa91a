package statedir

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// CheckWritable returns an error with a remedy if the disk of the state directory is full or read-only. It writes nothing.
// d may be nil.
func (d *Dir) CheckWritable() error {
	if d == nil {
		return nil
	}
	return withDiskRemedy(d.path, checkDisk(d.path))
}

// leastFree is about what a copy of the keys takes, in bytes.
const leastFree = 1 << 20

// checkDisk returns what a write into dir would fail with because of its disk. Other faults show when they strike.
func checkDisk(dir string) error {
	var disk unix.Statfs_t
	if unix.Statfs(dir, &disk) != nil {
		return nil
	}
	free := disk.Bavail
	if os.Geteuid() == 0 {
		free = disk.Bfree
	}
	failure := &fs.PathError{Op: "cannot write", Path: dir + "/" + stateFile}
	switch {
	case unix.Access(dir, unix.W_OK) == unix.EROFS: //nolint:errorlint // the call returns a bare Errno
		failure.Err = unix.EROFS
	case disk.Blocks > 0 && free*uint64(disk.Bsize) < leastFree: // some network file systems report no size
		failure.Err = unix.ENOSPC
	default:
		return nil
	}
	return failure
}

// withDiskRemedy adds the way out to an error that the disk of the state directory at path has caused.
func withDiskRemedy(path string, err error) error {
	repair := exit.DiskRemedy(err)
	if repair == "" {
		return err
	}
	return exit.Wrap(err).WithRemedy(repair + ". With a cluster file, you can also copy " + sanitize.ShellWord(path) +
		" to another disk with cp -a, and name the copy by \"state\" in the cluster block")
}
