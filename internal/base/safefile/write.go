package safefile

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/slipway/slipway/internal/base/durable"
)

// Write gives a file that text, whole or not at all. If the file exists, it keeps its permissions and, where root writes, its owner; a link to
// it stays a link. It refuses devices, and the paths that [safefile.Destination] refuses.
func Write(path string, text []byte) error { return write(path, text, 0, Destination) }

// WriteSecret is Write for what others must not read: the file gets exactly that mode, whatever it had.
func WriteSecret(path string, text []byte, mode fs.FileMode) error {
	return write(path, text, mode, Destination)
}

// Edit is Write for a file that the operator already relies on, such as the cluster file. It may be a colleague's in a group's folder.
func Edit(path string, text []byte) error { return write(path, text, 0, SharedDestination) }

// write keeps the mode of a file if mode is 0.
func write(path string, text []byte, mode fs.FileMode, resolve func(string) (string, fs.FileInfo, error)) error {
	target, was, err := resolve(path)
	if err != nil {
		return err
	}
	if was == nil { // what appears there meanwhile is replaced, never followed
		if _, err := os.Readlink(path); err == nil {
			return fmt.Errorf("%s is a link to a file that is not there: make the file, or delete the link", path)
		}
		return replace(target, text, mode, nil)
	}
	if !was.Mode().IsRegular() {
		return fmt.Errorf("%s is not a regular file, and was not changed: name another file", path)
	}
	if mode == 0 {
		mode = was.Mode().Perm()
	}
	return replace(target, text, mode, was)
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
