// Package files writes files of a machine whole or not at all, and knows whose they are.
package files

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node/machine"
)

// Replace is ReplaceIn the file's own directory, for a user whose group has the same number, as root's has.
func Replace(path string, mode uint32, user int, write func(io.Writer) error) error {
	return ReplaceIn(filepath.Dir(path), filepath.Base(path), mode, user, user, write)
}

// ReplaceOwn is Replace with a content that only this user may read.
func ReplaceOwn(path string, content []byte) error {
	return Replace(path, 0o600, os.Getuid(), func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// ReplaceIn puts what write produces at name below place in one step: on disk and complete, or as before. Missing parents are made.
// Below place no link leads out of it, and nothing but the new file gets mode and owner: others may have the right to rename there.
func ReplaceIn(place, name string, mode uint32, user, group int, write func(io.Writer) error) (err error) {
	if err := durable.MkdirAll(filepath.Dir(filepath.Join(place, name)), 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(place)
	if err != nil {
		return err
	}
	defer root.Close()
	tmp := TempPath(name)
	if err := machine.Ignore(fs.ErrNotExist, root.Remove(tmp)); err != nil {
		return err
	}
	w, err := root.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, machine.Ignore(os.ErrClosed, w.Close()), machine.Ignore(fs.ErrNotExist, root.Remove(tmp)))
		}
	}()
	if err := write(w); err != nil {
		return err
	}
	if err := w.Chown(user, group); err != nil {
		return err
	}
	if err := w.Chmod(fs.FileMode(mode).Perm()); err != nil { // after chown, which clears set-id bits
		return err
	}
	if err := w.Sync(); err != nil {
		return err
	}
	if err := w.Close(); err != nil {
		return err
	}
	if err := root.Rename(tmp, name); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(filepath.Join(place, name)))
}

// ReplaceLink makes path a symbolic link to target, in one step and on disk. Missing parents are made.
func ReplaceLink(path, target string) error {
	if err := durable.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	tmp := TempPath(path)
	if err := durable.Remove(tmp); err != nil {
		return err
	}
	if err := os.Symlink(target, tmp); err != nil {
		return err
	}
	if err := durable.Rename(tmp, path); err != nil {
		return errors.Join(err, durable.Remove(tmp))
	}
	return nil
}

// TempPath is where a new file waits until it is complete: hidden, so that the kubelet overlooks it in its manifest
// directory; of one name, so that a crash leaves at most one.
func TempPath(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".slipway")
}
