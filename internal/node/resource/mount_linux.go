package resource

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

type mount struct{ *node.Mount }

// ownersMount is the [inventory.Entry.Before] of a noexec mount point of the owner's. It is remounted, and not bound.
const ownersMount = "noexec"

// IsMounted reports whether the bind mount of source at path exists.
func IsMounted(m machine.Machine, source, path string) (bool, error) {
	from, err := os.Stat(m.Path(source))
	if err != nil {
		return false, machine.Ignore(fs.ErrNotExist, err)
	}
	at, err := os.Stat(m.Path(path))
	if err != nil {
		return false, machine.Ignore(fs.ErrNotExist, err)
	}
	if !os.SameFile(from, at) {
		return false, nil
	}
	var st unix.Statx_t
	if err := unix.Statx(unix.AT_FDCWD, m.Path(path), 0, 0, &st); err == nil && st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0 {
		return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, nil
	}
	point, err := MountPoint(m, path) // Linux before 5.8; this also counts a mount that another hides
	return point == resolve(m, path), err
}

func (b mount) diff(_ context.Context, p *Pass) (*node.Change, error) {
	mounted, err := IsMounted(p.Machine, b.Source, b.Path)
	if err != nil {
		return nil, err
	}
	if !mounted || b.Source != b.Path && !IsMarkedSource(p.Machine, p.Inventory, b.Source) {
		return &node.Change{Action: node.Create, After: "a bind mount of " + b.Source + " that allows programs"}, nil
	}
	var st unix.Statfs_t
	if err := unix.Statfs(p.Path(b.Path), &st); err != nil || st.Flags&unix.ST_NOEXEC == 0 {
		return nil, err
	}
	return &node.Change{Action: node.Update, Reason: "is mounted noexec"}, nil
}

func (b mount) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	e.Source = b.Source
	mounted, err := IsMounted(p.Machine, b.Source, b.Path)
	if err != nil {
		return err
	}
	if mounted && b.Source == b.Path {
		e.Before = ownersMount
	}
	if err := p.claimParents(b.Source + "/."); err != nil {
		return err
	}
	return p.claimParents(b.Path + "/.")
}

func (b mount) apply(ctx context.Context, p *Pass) error {
	e := p.Inventory.Entry(node.KindMount.ID(b.Path))
	if e.Source != b.Source {
		return fmt.Errorf("its data is in %s, and cannot move to %s", e.Source, b.Source)
	}
	if b.Source != b.Path {
		if err := prepareSource(p.Machine, p.Inventory, *b.Mount, e.Made); err != nil {
			return err
		}
	}
	if err := durable.MkdirAll(p.Path(b.Path), 0o755); err != nil {
		return err
	}
	e.Made = true
	if err := inventory.Write(p.Machine, p.Inventory); err != nil {
		return err
	}
	if b.Path == layout.Containerd {
		if err := moveBlobs(p.Blobs().Dir, p.Path(b.Source, machine.BlobsDirName)); err != nil {
			return fmt.Errorf("move the programs and images that were sent: %w", err)
		}
	}
	return BindMount(ctx, p.Machine, *b.Mount)
}

// BindMount makes the mount unless it exists. Both of its directories must exist, and the caller must have checked
// the source with [IsMarkedSource].
func BindMount(ctx context.Context, m machine.Machine, b node.Mount) error {
	_, err := machine.Output(ctx, nil, "sh", "-ec", node.Mount{Path: m.Path(b.Path), Source: m.Path(b.Source)}.BindScript())
	return err
}

// moveBlobs moves the blob store to where [machine.Machine.Blobs] will look once containerd's directory is a mount. A
// blob that an interruption loses is sent again.
func moveBlobs(from, to string) error {
	if machine.Resolve(from) == machine.Resolve(to) {
		return nil
	}
	if old, err := os.Stat(from); err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	} else if there, err := os.Stat(to); err == nil && os.SameFile(old, there) {
		return nil
	}
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := to + strings.TrimPrefix(path, from)
		if d.IsDir() {
			return durable.MkdirAll(target, 0o700)
		}
		if err := durable.Rename(path, target); !errors.Is(err, unix.EXDEV) {
			return err
		}
		return files.Copy(path, target)
	})
	if err != nil {
		return err
	}
	return rmtree.RemoveAll(from)
}

// releaseMount unmounts, and deletes nothing. A busy mount is detached.
func (p *Pass) releaseMount(ctx context.Context, e *inventory.Entry) error {
	path := machine.Resolve(p.Path(e.ID.Name()))
	mounted, err := IsMounted(p.Machine, e.Source, e.ID.Name())
	switch {
	case err != nil || !mounted:
		return err
	case e.Before == ownersMount:
		_, err = machine.Output(ctx, nil, "mount", "-o", "remount,bind,noexec", path)
		return err
	}
	if err := unix.Unmount(path, unix.MNT_DETACH); err != nil {
		return &fs.PathError{Op: "unmount", Path: path, Err: err}
	}
	return nil
}
