package resource

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// backupPath returns where a replaced executable is kept until the next complete state, because a revert no longer has
// its blob. Two names of one file, such as containerd and ctr, are kept separately.
func backupPath(m machine.Machine, path, sum string) string {
	return m.Path(layout.Home, "aside", sum+"-"+filepath.Base(path))
}

// backUp keeps the executable of ours that is about to be replaced.
func (b binary) backUp(p *Pass, e *inventory.Entry) error {
	path := p.Path(b.Path)
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case e == nil || e.Stamp == nil || *e.Stamp != files.StampOf(info) || e.SHA256 == b.SHA256:
		return nil // somebody else's, or changed: nothing to go back to
	}
	to := backupPath(p.Machine, b.Path, e.SHA256)
	if err := durable.MkdirAll(filepath.Dir(to), 0o700); err != nil {
		return err
	}
	err = os.Link(path, to)
	switch {
	case err == nil, errors.Is(err, fs.ErrExist):
		return durable.SyncDir(filepath.Dir(to))
	case !errors.Is(err, unix.EXDEV):
		return err
	}
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	return files.Replace(to, b.Mode, b.user(p), func(w io.Writer) error {
		_, err := io.Copy(w, from)
		return err
	})
}

// restoreBackup moves the kept executable back to path, and reports whether there was one.
func (b binary) restoreBackup(p *Pass, path string) (bool, error) {
	f, err := os.Open(backupPath(p.Machine, b.Path, b.SHA256))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = errors.Join(b.place(p, f, path), f.Close())
	if errors.Is(err, errWrongBytes) {
		return false, os.Remove(backupPath(p.Machine, b.Path, b.SHA256)) // damaged: it comes from where it came from before
	}
	return err == nil, err
}

// DeleteBinaryBackups deletes the replaced executables that were kept for a revert. Call it after a complete state was
// converged.
func DeleteBinaryBackups(m machine.Machine) error {
	return rmtree.RemoveAll(m.Path(layout.Home, "aside"))
}
