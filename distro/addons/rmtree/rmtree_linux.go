package rmtree

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// RemoveAll deletes path and everything below it that is on the same mount as the directory that contains path.
// A path that does not exist is no error. Symbolic links are followed to that directory, but not from there on:
// a link is deleted, and its target stays.
//
// A mount point stays with all its content, also if it is path itself, a bind mount or a single file. RemoveAll
// continues with the rest, and returns a [*MountError] unless something else failed.
func RemoveAll(path string) error { return removeAll(path, openInMount) }

// opener opens the directory name in parent. It fails with EXDEV if name is a mount point, and follows no link.
type opener func(parent int, name string) (fd int, err error)

func removeAll(path string, open opener) error {
	path = filepath.Clean(path)
	name := filepath.Base(path)
	if name == "." || name == ".." || name == "/" {
		return &fs.PathError{Op: "delete", Path: path, Err: unix.EINVAL}
	}
	parent, err := unix.Open(filepath.Dir(path), unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	if err != nil {
		return &fs.PathError{Op: "delete", Path: path, Err: err}
	}
	defer unix.Close(parent)
	w := walk{open: open, names: []string{filepath.Dir(path)}}
	w.remove(parent, name)
	if w.err == nil && len(w.mounts) > 0 {
		return &MountError{Points: w.mounts}
	}
	return w.err
}

// walk is one run of RemoveAll. It works relative to open directories, so a rename cannot lead it elsewhere.
type walk struct {
	open   opener
	names  []string // the path of the current entry, in parts. Whole paths would need memory by the square of the depth
	mounts []string
	err    error // the first
}

// remove deletes the entry name of parent, and reports whether it is gone.
func (w *walk) remove(parent int, name string) bool {
	w.names = append(w.names, name)
	defer func() { w.names = w.names[:len(w.names)-1] }()
	err := unix.Unlinkat(parent, name, 0)
	if err != nil && !errors.Is(err, unix.ENOENT) {
		// A directory gives EISDIR, or another error if parent is read-only.
		fd, openErr := w.open(parent, name)
		switch {
		case openErr == nil:
			if !w.empty(fd) {
				return false
			}
			err = unix.Unlinkat(parent, name, unix.AT_REMOVEDIR)
		case !errors.Is(openErr, unix.ENOTDIR) && !errors.Is(openErr, unix.ELOOP):
			err = openErr
		}
	}
	switch {
	case err == nil || errors.Is(err, unix.ENOENT):
		return true
	case errors.Is(err, unix.EXDEV) || errors.Is(err, unix.EBUSY):
		w.mounts = append(w.mounts, filepath.Join(w.names...))
	case w.err == nil:
		w.err = &fs.PathError{Op: "delete", Path: filepath.Join(w.names...), Err: err}
	}
	return false
}

// empty deletes the entries of the directory fd, closes it, and reports whether all are gone.
func (w *walk) empty(fd int) bool {
	dir := os.NewFile(uintptr(fd), w.names[len(w.names)-1])
	defer dir.Close()
	names, err := dir.Readdirnames(0)
	gone := err == nil || errors.Is(err, fs.ErrNotExist)
	if !gone && w.err == nil {
		w.err = &fs.PathError{Op: "delete", Path: filepath.Join(w.names...), Err: err}
	}
	for _, name := range names {
		gone = w.remove(fd, name) && gone
	}
	return gone
}

const openFlags = unix.O_RDONLY | unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC

// openInMount is an [opener] that does not even enter another mount, whose server may be dead.
// Device numbers are of no use here: a bind mount has that of its source.
func openInMount(parent int, name string) (int, error) {
	fd, err := unix.Openat2(parent, name, &unix.OpenHow{Flags: openFlags, Resolve: unix.RESOLVE_NO_XDEV})
	if errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) { // Linux before 5.6, or a seccomp filter
		return openAndCompare(parent, name)
	}
	return fd, err
}

// openAndCompare is an [opener] for kernels without openat2. It asks the kernel whether the two open directories are
// on one mount, by a rename that cannot succeed: rename(2) refuses two mounts with EXDEV before it refuses "." with EBUSY.
func openAndCompare(parent int, name string) (int, error) {
	fd, err := unix.Openat(parent, name, openFlags, 0)
	if err != nil {
		return -1, err
	}
	if err := unix.Renameat(parent, ".", fd, "."); !errors.Is(err, unix.EBUSY) {
		unix.Close(fd)
		return -1, unix.EXDEV
	}
	return fd, nil
}
