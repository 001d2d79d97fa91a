// Package safefile reads and writes files without trusting the machine's other users. It checks the owner and the
// permissions of every directory and link on a path, as OpenSSH does for keys. The trusted users are root, the current
// user and, under sudo, the user who called sudo.
package safefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// Open opens the regular file at path for reading. If users other than root and the one who runs this program can write
// to it, to a folder on the way to it, or own any of them, the error is [ErrUnsafe]. With sudo, the one who called sudo
// is trusted as well.
func Open(path string) (*os.File, error) { return caller().open(path) }

// Check returns the error that [Open] would return for path, or nil if the file is safe to use.
func Check(path string) error {
	f, err := Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}

// CheckOwner returns an error unless the file that info describes belongs to root, the current user or the user who called
// sudo. path is only for the message.
func CheckOwner(path string, info fs.FileInfo) error {
	if f := caller().owned(path, info); f != nil {
		return errors.New(f.String())
	}
	return nil
}

func (t trusted) open(path string) (*os.File, error) {
	full, err := absolute(path)
	if err != nil {
		return nil, err
	}
	real, faults, err := t.follow(full)
	if at := new(fs.PathError); errors.As(err, &at) {
		err = &fs.PathError{Op: "open", Path: path, Err: at.Err} // as who gave the path knows it
	}
	if err != nil {
		return nil, err
	}
	if len(faults) > 0 {
		return nil, unsafeError(path, t.names(), faults)
	}
	// Nobody else can have changed the way since, for each folder was judged before what is in it.
	judged, err := os.Lstat(real)
	if err != nil {
		return nil, err
	}
	if !judged.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is no regular file", path)
	}
	f, err := os.OpenFile(real, os.O_RDONLY|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	opened, err := f.Stat()
	if err == nil && !os.SameFile(judged, opened) {
		err = fmt.Errorf("%s was replaced while it was opened: try again", path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}
