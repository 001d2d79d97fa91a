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

	"github.com/slipway/slipway/internal/base/durable"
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

// Write atomically creates or replaces the file at path with text. An existing file keeps its mode and, if root writes,
// its owner. A symbolic link is followed. Write refuses files that are not regular, and the paths that [Destination]
// refuses.
func Write(path string, text []byte) error { return write(path, text, 0, Destination) }

// WriteSecret is like [Write], but sets the file's permissions to exactly mode, even if the file exists.
func WriteSecret(path string, text []byte, mode fs.FileMode) error {
	return write(path, text, mode, Destination)
}

// Edit is like [Write], but also accepts another user's file in a group-writable directory. Use it for files that a
// team shares, such as the cluster file.
func Edit(path string, text []byte) error { return write(path, text, 0, SharedDestination) }

// write keeps the mode of a file if mode is 0.
func write(path string, text []byte, mode fs.FileMode, resolve func(string) (string, fs.FileInfo, error)) error {
	target, was, err := resolve(path)
	if err != nil {
		return err
	}
	if was == nil { // what appears there meanwhile is replaced, never followed
		if _, err := os.Readlink(path); err == nil {
			return danglingError(path)
		}
		return replace(target, text, mode, nil)
	}
	if !was.Mode().IsRegular() {
		return irregularError(path)
	}
	if mode == 0 {
		mode = was.Mode().Perm()
	}
	return replace(target, text, mode, was)
}

func danglingError(path string) error {
	return fmt.Errorf("%s is a link to a file that is not there: make the file, or delete the link", path)
}

func irregularError(path string) error {
	return fmt.Errorf("%s is not a regular file, and was not changed: name another file", path)
}

// replace gives the file exactly mode. For a new file, 0 means 0644 less the umask.
func replace(path string, text []byte, mode fs.FileMode, was fs.FileInfo) error {
	exact := mode != 0 || was != nil
	if !exact {
		mode = 0o644
	}
	file, err := durable.Create(path, mode)
	if err != nil {
		return err
	}
	defer file.Discard() //nolint:errcheck // nothing is left once it has its name
	if exact {
		if err := file.Chmod(mode); err != nil {
			return err
		}
	}
	if _, err := file.Write(text); err != nil {
		return err
	}
	if was != nil && os.Geteuid() == 0 {
		if owner, ok := was.Sys().(*syscall.Stat_t); ok {
			if err := file.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
				return err
			}
		}
	}
	return file.Commit()
}

// Destination resolves the links in the path of a file that is about to be written. existing is nil if there is no such
// file yet.
//
// It refuses a path on which another user may have planted something: a file, folder or link of that user in a folder
// that others can write to, or a link in that user's own folder. That user would own the text, or choose which file is
// replaced.
func Destination(path string) (real string, existing fs.FileInfo, err error) {
	return caller().destination(path, false)
}

// SharedDestination is like [Destination], but accepts the files and folders of other users in a folder that a group
// shares.
func SharedDestination(path string) (real string, existing fs.FileInfo, err error) {
	return caller().destination(path, true)
}

func (t trusted) destination(path string, shared bool) (real string, existing fs.FileInfo, err error) {
	full, err := absolute(path)
	if err != nil {
		return "", nil, err
	}
	var planted *step
	real, err = walk(full, func(s step) {
		if existing = s.entry; planted == nil && t.mayBePlanted(s, shared) {
			planted = &s
		}
	})
	switch {
	case planted != nil:
		return "", nil, fmt.Errorf("%s was not written: %s belongs to another user, and others can write to %s: "+
			"name a file in a folder of your own", path, planted.path, planted.folderPath)
	case real != "" && errors.Is(err, fs.ErrNotExist):
		return real, nil, nil
	}
	return real, existing, err
}

func (t trusted) mayBePlanted(s step, shared bool) bool {
	if t.owned(s.path, s.entry) == nil {
		return false
	}
	othersWrite := t.closed(s.folderPath, s.folder) != nil
	switch {
	case s.entry.Mode()&fs.ModeSymlink != 0:
		return othersWrite || t.owned(s.folderPath, s.folder) != nil
	case shared:
		return s.folder.Mode().Perm()&0o002 != 0
	}
	return othersWrite
}
