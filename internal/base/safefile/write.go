package safefile

import (
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"github.com/slipway/slipway/internal/base/durable"
)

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
