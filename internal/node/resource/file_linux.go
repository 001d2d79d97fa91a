package resource

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/pki"
)

type file struct{ *node.File }

func (f file) diff(_ context.Context, p *Pass) (*node.Change, error) {
	if f.Link != "" {
		return f.diffLink(p)
	}
	path := p.Path(f.Path)
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		c := &node.Change{Action: node.Create, After: p.showWanted(f.File)}
		if p.wasMade(f.File) {
			c.Reason = f.Once
		}
		return c, nil
	case err != nil:
		return nil, err
	case info.IsDir():
		return nil, errors.New("is a directory: move it away")
	case !info.Mode().IsRegular():
		return &node.Change{
			Action: node.Update, Before: "a " + info.Mode().Type().String() + " file", After: p.showWanted(f.File),
		}, nil
	}
	got, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	c := node.Change{Action: node.Update}
	same := bytes.Equal(got, f.Content) || f.Renewal != nil && pki.IsRenewalOf(got, f.Content, f.Renewal.CA, time.Now())
	if !same {
		c.Before, c.After = p.RedactFound(f.File, got), p.showWanted(f.File)
		applied := p.appliedFile(f.Path)
		p.edited[node.KindFile.ID(f.Path)] = applied != nil && bytes.Equal(applied.Content, f.Content)
	}
	if is, want := files.AttributesOf(info), files.FormatAttributes(fs.FileMode(f.Mode), f.User, f.Group); is != want {
		c.Reason = is + ", want " + want
		return &c, nil
	}
	if f.Data != nil {
		if c.Reason, err = files.FindWrongOwner(p.Machine, f.Data); err != nil {
			return nil, err
		}
	}
	if c.Reason == "" && same {
		return f.diffInputs(p), nil
	}
	return &c, nil
}

func (f file) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	e.Secret = f.Secret
	if f.Link != "" {
		return f.claimLink(p, e)
	}
	return p.claimFile(f.Path, e, func() (bool, error) {
		if f.Host { // the owner may have written the same, and gets it back
			return false, nil
		}
		got, err := os.ReadFile(p.Path(f.Path))
		return bytes.Equal(got, f.Content), err
	})
}

func (f file) apply(ctx context.Context, p *Pass) error {
	if strings.HasPrefix(f.Path, layout.Units+"/") {
		defer func() { p.units = nil }() // systemd has said before that it knows all files as they are
	}
	if f.Data != nil {
		if err := f.chownData(ctx, p); err != nil {
			return err
		}
	}
	if err := f.stopReaders(ctx, p); err != nil {
		return err
	}
	switch {
	case f.Link != "":
		return files.ReplaceLink(p.Path(f.Path), f.Link)
	case f.Once != "":
		return f.makeOnce(p)
	}
	return f.write(p)
}

func (f file) write(p *Pass) error {
	place, name := filepath.Split(p.Path(f.Path))
	if f.User != 0 { // the directory may be the user's, who could have put a link in its place
		place = filepath.Clean(place)
		place, name = filepath.Dir(place), filepath.Join(filepath.Base(place), name)
	}
	return files.ReplaceIn(place, name, f.Mode, f.User, f.Group, func(w io.Writer) error {
		_, err := w.Write(f.Content)
		return err
	})
}
