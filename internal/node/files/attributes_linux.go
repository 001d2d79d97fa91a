package files

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// FormatAttributes returns a mode and an owner as "mode 0644 owner 0:0". Changes show this form, and the inventory
// stores it.
func FormatAttributes(mode fs.FileMode, user, group int) string {
	return fmt.Sprintf("mode %04o owner %d:%d", mode.Perm(), user, group)
}

// AttributesOf returns the mode and the owner of a file in the form of [FormatAttributes].
func AttributesOf(info fs.FileInfo) string {
	user, group := Owner(info)
	return FormatAttributes(info.Mode(), user, group)
}

// ParseAttributes parses a result of [FormatAttributes].
func ParseAttributes(s string) (mode uint32, user, group int, err error) {
	if _, err = fmt.Sscanf(s, "mode %o owner %d:%d", &mode, &user, &group); err != nil {
		err = fmt.Errorf("%q in the inventory is no mode and owner: %w", s, err)
	}
	return mode, user, group, err
}

// SetAttributes sets the mode and the owner of the file at path, and syncs it. It skips what is right already, so it
// often needs no privilege.
func SetAttributes(path string, mode uint32, user, group int) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if u, g := Owner(info); u != user || g != group {
		if err := os.Chown(path, user, group); err != nil {
			return err
		}
	}
	// After chown, which clears set-id bits.
	if info.Mode().Perm() != fs.FileMode(mode).Perm() {
		if err := os.Chmod(path, fs.FileMode(mode).Perm()); err != nil {
			return err
		}
	}
	return durable.Sync(path)
}

// Owner returns the numeric user and group that own a file.
func Owner(info fs.FileInfo) (user, group int) {
	st := info.Sys().(*syscall.Stat_t)
	return int(st.Uid), int(st.Gid)
}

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

// Stamp holds the metadata that changes whenever a file's content does, so that an unchanged file need not be hashed
// again. User space cannot set ctime back.
type Stamp struct {
	Size  int64  `json:"size"`
	MTime int64  `json:"mtime"` // nanoseconds
	CTime int64  `json:"ctime"` // nanoseconds
	Inode uint64 `json:"inode"`
}

// StampOf returns the [Stamp] of a file.
func StampOf(info fs.FileInfo) Stamp {
	st := info.Sys().(*syscall.Stat_t)
	return Stamp{Size: st.Size, MTime: st.Mtim.Nano(), CTime: st.Ctim.Nano(), Inode: st.Ino}
}
