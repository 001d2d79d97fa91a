// Package files replaces files on the machine atomically, and reads and sets their modes and owners.
package files

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/selinux"
)

// Replace atomically replaces the file at path with what write produces. user is both the user ID and the group ID of
// the new file. See [ReplaceIn].
func Replace(path string, mode uint32, user int, write func(io.Writer) error) error {
	return ReplaceIn(filepath.Dir(path), filepath.Base(path), mode, user, user, write)
}

// ReplacePrivate atomically replaces the file at path with content. The file has mode 0600 and belongs to the current user.
func ReplacePrivate(path string, content []byte) error {
	return Replace(path, 0o600, os.Getuid(), func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// ReplaceIn atomically replaces the file name in the directory place with what write produces, and syncs it. It creates
// missing parents. It follows no link out of place, because other users may be able to rename files there.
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
	if err := keepLabel(filepath.Join(place, name), w); err != nil {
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

// keepLabel gives w the SELinux label of the file at path, if there is one. A new file gets the label of its directory,
// and the policy may give the path another.
func keepLabel(path string, w *os.File) error {
	label, err := selinux.ReadLabel(path)
	if err != nil || label == "" {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	return selinux.SetLabelOfFile(w, label)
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

// TempPath returns the path of the temporary file that is renamed to path. The name is hidden, so that the kubelet
// ignores it among its manifests. It is always the same, so that crashes leave at most one.
func TempPath(path string) string {
	return filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".slipway")
}

// Copy atomically replaces the file to with a copy of from, with the same mode, owner and modification time. A symbolic
// link is copied as a link.
func Copy(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	if info.Mode()&fs.ModeSymlink != 0 {
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return ReplaceLink(to, target)
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%s is neither a file nor a link: move it away", from)
	}
	user, group := Owner(info)
	err = ReplaceIn(filepath.Dir(to), filepath.Base(to), uint32(info.Mode().Perm()), user, group, func(w io.Writer) error {
		r, err := os.Open(from)
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.Copy(w, r)
		return err
	})
	if err != nil {
		return err
	}
	return os.Chtimes(to, info.ModTime(), info.ModTime())
}

// RemoveEmptyDir removes the directory at path if it is empty, and otherwise returns full. It leaves a mount point or a
// symbolic link in place. Neither these nor a missing directory is an error.
func RemoveEmptyDir(path string) (full bool, err error) {
	switch err := unix.Rmdir(path); {
	case errors.Is(err, unix.ENOTEMPTY) || errors.Is(err, unix.EEXIST):
		return true, nil
	case err == nil || errors.Is(err, unix.ENOENT) || errors.Is(err, unix.EBUSY) || errors.Is(err, unix.ENOTDIR):
		return false, nil
	default:
		return false, &fs.PathError{Op: "remove", Path: path, Err: err}
	}
}

// SeedKubeletCertificate stores pair, a certificate and its key in PEM, where a kubelet finds it at its next start.
// current is the kubelet's symbolic link, such as kubelet-client-current.pem.
func SeedKubeletCertificate(current string, pair []byte) error {
	seed := strings.TrimSuffix(current, "current.pem") + "seed.pem"
	if err := ReplacePrivate(seed, pair); err != nil {
		return err
	}
	return ReplaceLink(current, filepath.Base(seed))
}

// SyncUnitLinks writes to the disk what systemctl enable, disable and unmask have changed. systemctl syncs nothing.
func SyncUnitLinks(m machine.Machine) error {
	return filepath.WalkDir(m.Path(layout.Units)+"/", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			err = durable.SyncDir(path)
		}
		return machine.Ignore(fs.ErrNotExist, err)
	})
}
