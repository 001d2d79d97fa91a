// Package durable changes files and directories so that the change survives a power cut. When a function returns nil,
// the disk has the change. Changes that are made one after the other therefore reach the disk in that order.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// SyncDir writes the entries of a directory to the disk. It does nothing on file systems that cannot sync a directory,
// such as some network shares.
func SyncDir(path string) error {
	dir, err := os.OpenFile(path, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	err = dir.Sync()
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, dir.Close())
}

// Sync writes the content, mode and owner of a file or directory to the disk. It does not write the name: see [SyncDir].
func Sync(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // a named pipe must not block
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// MkdirAll is [os.MkdirAll], and syncs the parent of each directory that it creates.
func MkdirAll(path string, mode fs.FileMode) error {
	var missing []string
	for dir := filepath.Clean(path); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			break
		}
		missing = append(missing, dir)
	}
	if err := os.MkdirAll(path, mode); err != nil {
		return err
	}
	for _, dir := range missing {
		if err := syncParent(dir); err != nil {
			return err
		}
	}
	return nil
}

// Rename is [os.Rename], and syncs both directories. The caller must have synced the content of from.
func Rename(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	if err := syncParent(to); err != nil || filepath.Dir(from) == filepath.Dir(to) {
		return err
	}
	return syncParent(from)
}

// Remove removes a file or an empty directory, and syncs its parent. A path that does not exist is no error.
func Remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return syncParent(path)
}

func syncParent(path string) error { return SyncDir(filepath.Dir(filepath.Clean(path))) }
