package resource

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

type dir struct{ *node.Dir }

func (d dir) diff(_ context.Context, p *Pass) (*node.Change, error) {
	want := files.FormatAttributes(fs.FileMode(d.Mode), d.User, d.Group)
	info, err := os.Stat(p.Path(d.Path)) // a link to a directory will do
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return &node.Change{Action: node.Create, After: want}, nil
	case err != nil:
		return nil, err
	case !info.IsDir():
		return nil, errors.New("is there and is no directory: move it away")
	}
	if got := files.AttributesOf(info); got != want {
		return &node.Change{Action: node.Update, Before: got, After: want}, nil
	}
	return nil, nil
}

func (d dir) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	info, err := os.Stat(p.Path(d.Path))
	if errors.Is(err, fs.ErrNotExist) {
		e.Created = true
		return p.claimParents(d.Path)
	}
	if err != nil {
		return err
	}
	// Places themselves stay: they may be disks of the owner's.
	if e.Created = p.taking && inventory.IsKubeadmPath(d.Path) && !inventory.IsInherited(d.Path); !e.Created {
		e.Before = files.AttributesOf(info)
	}
	return nil
}

func (d dir) apply(_ context.Context, p *Pass) error {
	path := p.Path(d.Path)
	if err := durable.MkdirAll(path, 0o755); err != nil {
		return err
	}
	return files.SetAttributes(path, d.Mode, d.User, d.Group)
}

// IsEmptyDir reports whether the directory exists and holds nothing but [layout.VolumesMark].
func (p *Pass) IsEmptyDir(name string) bool {
	list, err := os.ReadDir(p.Path(name))
	return err == nil && (len(list) == 0 || len(list) == 1 && list[0].Name() == layout.VolumesMark)
}

// releaseDir removes a directory of ours when nothing is in it, and puts another's attributes back. gone is false if
// ours stays because something is in it.
func (p *Pass) releaseDir(e *inventory.Entry, name string) (gone bool, err error) {
	path := p.Path(name)
	if e.Mount != "" && p.IsEmptyDir(name) { // while volumes are left, the mark stays with them
		if err := machine.Ignore(fs.ErrNotExist, os.Remove(p.Path(name, layout.VolumesMark))); err != nil {
			return false, err
		}
	}
	if !e.Created {
		mode, user, group, err := files.ParseAttributes(e.Before)
		if err == nil {
			err = machine.Ignore(fs.ErrNotExist, files.SetAttributes(path, mode, user, group))
		}
		return err == nil, err
	}
	full, err := files.RemoveEmptyDir(path)
	return err == nil && !full, err
}
