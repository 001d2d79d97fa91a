package resource

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
)

// claimFile notes who made the file at path, and saves one that somebody else made. A file that is
// already as wanted is taken for ours: the inventory was lost, and nobody else writes these.
func (p *Pass) claimFile(path string, e *inventory.Entry, same func() (bool, error)) error {
	info, err := os.Lstat(p.Path(path))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		e.Created = true
		return p.claimParents(path)
	case err != nil:
		return err
	case p.taking && inventory.IsKubeadmPath(path):
		e.Created = true // keep has a copy
		return nil
	}
	if info.Mode().IsRegular() {
		if e.Created, err = same(); err != nil || e.Created {
			return err
		}
	}
	e.Saved = true
	return files.Copy(p.Path(path), p.originalPath(path))
}

// claimParents enters the directories that have to be made for path, outermost first.
func (p *Pass) claimParents(path string) error {
	dir := filepath.Dir(path)
	_, err := os.Stat(p.Path(dir))
	if err == nil {
		return nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := p.claimParents(dir); err != nil {
		return err
	}
	id := node.KindDir.ID(dir)
	if _, named := p.resources[id]; named || p.Inventory.Entry(id) != nil {
		return nil
	}
	p.Inventory.Entries = append(p.Inventory.Entries, &inventory.Entry{ID: id, Created: true, Implied: true})
	return nil
}

// originalPath is where the file that was at path before us is kept.
func (p *Pass) originalPath(path string) string { return p.Path(layout.Home, "before", path) }

// releaseFile removes a file of ours, or puts back what was there before.
func (p *Pass) releaseFile(e *inventory.Entry, name string) error {
	path, original := p.Path(name), p.originalPath(name)
	if err := durable.Remove(files.TempPath(path)); err != nil { // of a run that was killed
		return err
	}
	if !e.Saved {
		return durable.Remove(path)
	}
	if _, err := os.Lstat(original); errors.Is(err, fs.ErrNotExist) {
		return nil // put back by a run that was interrupted before it could note it
	}
	if err := files.Copy(original, path); err != nil {
		return fmt.Errorf("put back what was there before: %w", err)
	}
	return durable.Remove(original)
}
