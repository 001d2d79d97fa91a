//go:build linux

package lab

import (
	"io/fs"
	"os"
	"path/filepath"
)

// makeFolder makes a folder, and those above it that are not there, with this mode whatever the caller's umask. The
// folder over a machine's base system is the machine's /, which every user there must be able to enter.
func makeFolder(path string, mode fs.FileMode) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil
	}
	if err := makeFolder(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(path, mode); err != nil {
		if info, gone := os.Stat(path); gone == nil && info.IsDir() { // another lab's up was faster
			return nil
		}
		return err
	}
	return os.Chmod(path, mode)
}

// withUsualUmask returns a command prefix that sets umask 022, so that all users of a machine can read the files that a
// tool creates.
func withUsualUmask() []string { return []string{"/bin/sh", "-c", `umask 022; exec "$@"`, "sh"} }
