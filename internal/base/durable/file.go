package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// File is a new file that has a hidden name until [File.Commit] gives it its path.
type File struct {
	*os.File
	pending *renameio.PendingFile
	path    string
}

// Create starts a file that will replace path. The umask applies to mode. The file is created beside path, never in a
// shared temporary directory, because it may hold secrets. The caller must call [File.Discard].
func Create(path string, mode fs.FileMode) (*File, error) {
	pending, err := renameio.NewPendingFile(path, renameio.WithTempDir(filepath.Dir(path)), renameio.WithPermissions(mode))
	if err != nil {
		return nil, err
	}
	return &File{File: pending.File, pending: pending, path: path}, nil
}

// Commit closes the file and replaces path with it in one step.
func (f *File) Commit() error {
	if err := f.pending.CloseAtomicallyReplace(); err != nil {
		return err
	}
	return syncParent(f.path)
}

// Discard removes the file. After [File.Commit], it does nothing.
func (f *File) Discard() error { return f.pending.Cleanup() }

// WriteFile replaces path in one step with a file that has exactly this content and mode.
func WriteFile(path string, content []byte, mode fs.FileMode) (err error) {
	f, err := Create(path, mode)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Discard()) }()
	if _, err := f.Write(content); err != nil {
		return err
	}
	if err := f.Chmod(mode); err != nil {
		return err
	}
	return f.Commit()
}
