package resource

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// IsMarkedSource reports whether source is a real directory with the [layout.DataMark] of the node that has inv. Without
// that mark, it may be on another disk, and belong to the machine's owner or to another cluster.
func IsMarkedSource(m machine.Machine, inv *inventory.Inventory, source string) bool {
	info, err := os.Lstat(m.Path(source))
	return err == nil && info.IsDir() && inv.DataMark != "" && m.FirstLine(layout.DataMark(source)) == inv.DataMark
}

// HoldsForeignData reports whether the source of b, which Slipway has not made yet, holds the files of others.
func HoldsForeignData(m machine.Machine, b node.Mount) (bool, error) {
	entries, err := os.ReadDir(m.Path(b.Source))
	if errors.Is(err, unix.ENOTDIR) {
		return true, nil
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() != "lost+found" && (b.Path != layout.Containerd || e.Name() != machine.BlobsDirName) &&
			(b.Path != layout.Etcd || !strings.HasPrefix(e.Name(), etcddata.AsidePrefix))
	}), machine.Ignore(fs.ErrNotExist, err)
}

// FindUnsafePath returns the first path through which another user than root could change or replace the source of b,
// or nil if there is none. That user could make root run a program, or delete any directory.
func FindUnsafePath(m machine.Machine, b node.Mount) (*node.UnsafePath, error) {
	if found, err := findUnsafeParent(m, filepath.Dir(b.Source), 40); found != nil || err != nil {
		return found, err
	}
	info, err := os.Lstat(m.Path(b.Source))
	if err != nil {
		return nil, machine.Ignore(unix.ENOTDIR, machine.Ignore(fs.ErrNotExist, err))
	}
	if !info.IsDir() {
		return &node.UnsafePath{Path: b.Source, NoDirectory: true}, nil
	}
	var etcd node.Account
	if owner, _ := files.Owner(info); owner != 0 && b.Path == layout.Etcd {
		if etcd, err = FindAccount(m, "etcd"); err != nil {
			return nil, err
		}
	}
	if !isOnlyWritableBy(info, etcd.User) {
		return &node.UnsafePath{Path: b.Source}, nil
	}
	return nil, nil
}

// findUnsafeParent checks each existing directory on the way to dir. It follows links to a depth of links.
func findUnsafeParent(m machine.Machine, dir string, links int) (*node.UnsafePath, error) {
	if dir == "/" {
		return nil, nil
	}
	if found, err := findUnsafeParent(m, filepath.Dir(dir), links); found != nil || err != nil {
		return found, err
	}
	dir = filepath.Join(resolve(m, filepath.Dir(dir)), filepath.Base(dir))
	info, err := os.Lstat(m.Path(dir))
	switch {
	case err != nil:
		return nil, machine.Ignore(fs.ErrNotExist, err)
	case info.Mode()&fs.ModeSymlink == 0 && isOnlyWritableBy(info, 0):
		return nil, nil
	case info.Mode()&fs.ModeSymlink == 0:
		return &node.UnsafePath{Path: dir}, nil
	case links == 0:
		return nil, &fs.PathError{Op: "resolve", Path: dir, Err: unix.ELOOP}
	}
	target, err := os.Readlink(m.Path(dir))
	if err != nil {
		return nil, err
	}
	if !filepath.IsAbs(target) {
		target = filepath.Join(filepath.Dir(dir), target)
	}
	return findUnsafeParent(m, filepath.Join("/", strings.TrimPrefix(target, m.Root)), links-1)
}

// isOnlyWritableBy reports whether nobody but root and user can write to the file.
func isOnlyWritableBy(info fs.FileInfo, user int) bool {
	owner, _ := files.Owner(info)
	return (owner == 0 || owner == user) && info.Mode().Perm()&0o022 == 0
}

// prepareSource checks the source of b in the data directory. Unless made is set, it creates the source and its mark.
func prepareSource(m machine.Machine, inv *inventory.Inventory, b node.Mount, made bool) error {
	unsafe, err := FindUnsafePath(m, b)
	switch {
	case err != nil:
		return err
	case unsafe != nil:
		return fmt.Errorf("%s must be a directory that only root can write to: slipway plan shows the remedy", unsafe.Path)
	case made && !IsMarkedSource(m, inv, b.Source):
		return fmt.Errorf("%s or %s is missing, or belongs to another node: mount this node's disk", b.Source, layout.DataMark(b.Source))
	case made:
		return nil
	}
	if foreign, err := HoldsForeignData(m, b); err != nil {
		return err
	} else if foreign {
		return fmt.Errorf("%s holds files, which the cluster would use and destroy would delete: move them", b.Source)
	}
	if err := durable.MkdirAll(m.Path(b.Source), 0o755); err != nil {
		return err
	}
	if inv.DataMark == "" {
		inv.DataMark = fmt.Sprintf("This directory belongs to node %s of the Slipway cluster %s (ID %s).",
			inv.Node, inv.ClusterName, inv.Cluster)
	}
	return files.ReplacePrivate(m.Path(layout.DataMark(b.Source)), []byte(inv.DataMark+"\n"))
}
