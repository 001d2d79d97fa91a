package resource

import (
	"context"
	"errors"
	"io/fs"
	"os"

	"github.com/slipway/slipway/internal/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
)

type dir struct{ *node.Dir }

func (d dir) diff(_ context.Context, p *Pass) (*node.Change, error) {
	want := files.Attributes(fs.FileMode(d.Mode), d.User, d.Group)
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
	if e.Created = p.taking && inventory.Belongs(d.Path) && !inventory.IsInherited(d.Path); !e.Created {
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

// releaseDir removes a directory of ours when nothing is in it, and puts another's attributes back.
func (p *Pass) releaseDir(e *inventory.Entry, name string) error {
	path := p.Path(name)
	if !e.Created {
		mode, user, group, err := files.ParseAttributes(e.Before)
		if err != nil {
			return err
		}
		return machine.Ignore(fs.ErrNotExist, files.SetAttributes(path, mode, user, group))
	}
	list, err := os.ReadDir(path)
	if err != nil {
		return machine.Ignore(fs.ErrNotExist, err)
	}
	if len(list) > 0 {
		return nil
	}
	return durable.Remove(path)
}
