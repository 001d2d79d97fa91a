package resource

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

// volumesDir is the directory of local volumes. Volumes are made only beside [layout.VolumesMark], and the mark is
// only on the disk that is meant for them. The inventory has that disk's mount point.
type volumesDir struct{ dir }

func (v volumesDir) diff(ctx context.Context, p *Pass) (*node.Change, error) {
	if missing, err := MissingDisk(p.Machine, p.Inventory, v.Path); missing != "" || err != nil {
		return nil, err // the facts report it
	}
	if c, err := v.dir.diff(ctx, p); c != nil || err != nil {
		return c, err
	}
	point, err := MountPoint(p.Machine, v.Path)
	if err != nil || point == markedMount(p.Inventory, v.Path) && p.Exists(v.Path+"/"+layout.VolumesMark) {
		return nil, err
	}
	return &node.Change{
		Action: node.Update, Reason: "volumes will be made only on the disk that is now mounted at " + point,
	}, nil
}

func (v volumesDir) apply(ctx context.Context, p *Pass) error {
	if err := v.dir.apply(ctx, p); err != nil {
		return err
	}
	point, err := MountPoint(p.Machine, v.Path)
	if err != nil {
		return err
	}
	if point != "/" {
		if err := removeHiddenMark(p.Path(point), machine.Resolve(p.Path(v.Path))); err != nil {
			p.Emit(event.Event{Kind: event.Warning, Subject: v.Path, Message: "may have an old " + layout.VolumesMark +
				" under the mount at " + point + ", which lets volumes be made there while the disk is missing: " + err.Error()})
		}
	}
	// The mark comes first: an inventory that is ahead of it would say that the disk is missing.
	if err := files.ReplacePrivate(p.Path(v.Path, layout.VolumesMark), []byte("Slipway makes volumes only beside this file.\n")); err != nil {
		return err
	}
	if err := durable.SyncDir(p.Path(v.Path)); err != nil {
		return err
	}
	p.Inventory.Entry(node.KindDir.ID(v.Path)).Mount = point
	return inventory.Write(p.Machine, p.Inventory)
}

// MissingDisk returns the mount point of the disk that should hold the local volumes in dir and is not mounted, or ""
// if none is missing.
//
// A directory with [layout.VolumesMark] lacks nothing. Otherwise the missing disk is one that /etc/fstab names, or else
// the one that had the mark, unless that was the system disk or another is now mounted further down.
func MissingDisk(m machine.Machine, inv *inventory.Inventory, dir string) (string, error) {
	if m.Exists(dir + "/" + layout.VolumesMark) {
		return "", nil
	}
	point, err := MountPoint(m, dir)
	if err != nil {
		return "", err
	}
	if missing, err := UnmountedInFstab(m, dir); missing != "" || err != nil {
		return missing, err
	}
	if was := markedMount(inv, dir); was != "" && was != "/" && (point == was || !machine.Within(point, was)) {
		return was, nil
	}
	return "", nil
}

// UnmountedInFstab returns the mount point of a file system that /etc/fstab names for dir and that is not mounted, or
// "" if there is none.
func UnmountedInFstab(m machine.Machine, dir string) (string, error) {
	point, err := MountPoint(m, dir)
	if err != nil {
		return "", err
	}
	fstab, err := os.ReadFile(m.Path("/etc/fstab"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for line := range strings.Lines(string(fstab)) {
		f := strings.Fields(line) // source, mount point, type, options
		if len(f) < 3 || strings.HasPrefix(f[0], "#") || !filepath.IsAbs(f[1]) ||
			len(f) > 3 && slices.Contains(strings.Split(f[3], ","), "noauto") {
			continue
		}
		if want := resolve(m, machine.UnescapeMountPoint(f[1])); machine.Within(resolve(m, dir), want) &&
			!machine.Within(point, want) {
			return want, nil
		}
	}
	return "", nil
}

// markedMount returns the mount point of the disk on which dir got its mark, or "" if it never got one.
func markedMount(inv *inventory.Inventory, dir string) string {
	if e := inv.Entry(node.KindDir.ID(dir)); e != nil {
		return e.Mount
	}
	return ""
}

// MountPoint returns the innermost mount point at or above path, which need not exist. Both are paths of the machine.
func MountPoint(m machine.Machine, path string) (string, error) {
	points, err := machine.MountPoints()
	path = resolve(m, path)
	for path != "/" && !slices.Contains(points, m.Path(path)) {
		path = filepath.Dir(path)
	}
	return path, err
}

// resolve is [machine.Resolve] for a path of the machine.
func resolve(m machine.Machine, path string) string {
	return filepath.Join("/", strings.TrimPrefix(machine.Resolve(m.Path(path)), m.Root))
}

// removeHiddenMark deletes the mark that dir got before a disk was mounted over it at point. It would show again when
// the disk is missing. The function looks through a private copy of the mount below, and needs Linux 5.2.
func removeHiddenMark(point, dir string) error {
	above := filepath.Dir(point)
	below, err := unix.OpenTree(unix.AT_FDCWD, above, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return os.NewSyscallError("open_tree", err)
	}
	defer unix.Close(below)
	mark := filepath.Join(".", strings.TrimPrefix(dir, above), layout.VolumesMark)
	if err := unix.Fstatat(below, mark, new(unix.Stat_t), unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	return unix.Unlinkat(below, mark, 0)
}
