package files

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// FindWrongOwner describes the first file in the directory d that does not belong to d's user and group. It returns ""
// if there is none, or if the directory is missing.
func FindWrongOwner(m machine.Machine, d *node.DataDir) (reason string, err error) {
	err = walkOthers(m, d, func(_ *os.Root, name string, user, group int) error {
		reason = fmt.Sprintf("%s belongs to %d:%d, want %d:%d", filepath.Join(filepath.Dir(d.Path), name), user, group,
			d.User, d.Group)
		return fs.SkipAll
	})
	return reason, err
}

// walkOthers calls do for each file in d that has another owner, and skips files that vanish meanwhile. It follows no
// link out of d's parent directory, because the user can rename files and plant links at any time.
func walkOthers(m machine.Machine, d *node.DataDir, do func(root *os.Root, name string, user, group int) error) error {
	root, err := os.OpenRoot(m.Path(filepath.Dir(d.Path)))
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	defer root.Close()
	return fs.WalkDir(root.FS(), filepath.Base(d.Path), func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return machine.Ignore(fs.ErrNotExist, err)
		}
		info, err := root.Lstat(name)
		if err != nil {
			return machine.Ignore(fs.ErrNotExist, err)
		}
		if user, group := Owner(info); user != d.User || group != d.Group {
			return do(root, name, user, group)
		}
		return nil
	})
}

// ChownTree makes d's user and group the owner of everything in the directory d, and syncs the file system. It does not
// follow symbolic links.
func ChownTree(m machine.Machine, d *node.DataDir) error {
	if err := walkOthers(m, d, func(root *os.Root, name string, _, _ int) error { return root.Lchown(name, d.User, d.Group) }); err != nil {
		return err
	}
	return machine.Ignore(fs.ErrNotExist, durable.SyncFS(m.Path(d.Path)))
}
