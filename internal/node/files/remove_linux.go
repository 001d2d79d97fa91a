package files

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// RemoveEmptyDir removes the directory at path if it is empty, and otherwise returns full. It leaves a mount point or a
// symbolic link in place. Neither these nor a missing directory is an error.
func RemoveEmptyDir(path string) (full bool, err error) {
	switch err := unix.Rmdir(path); {
	case errors.Is(err, unix.ENOTEMPTY) || errors.Is(err, unix.EEXIST):
		return true, nil
	case err == nil || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EBUSY) || errors.Is(err, unix.ENOTDIR):
		return false, nil
	default:
		return false, &fs.PathError{Op: "remove", Path: path, Err: err}
	}
}
