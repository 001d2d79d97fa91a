package safefile

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
)

// IgnoreInGit gives a directory of secrets a .gitignore that excludes all of it, unless it has one.
func IgnoreInGit(dir string) error {
	path := filepath.Join(dir, ".gitignore")
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return durable.WriteFile(path, []byte("# This directory holds secrets of a cluster.\n*\n"), 0o600)
}
