package resource

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/selinux"
)

// labeledPath is a file, link or directory that must have the SELinux label that the policy gives its path.
type labeledPath struct {
	path  string
	class selinux.FileClass
}

// labeledPaths returns the directories above r that Slipway has created, from the top, and then r's own path. It
// leaves out what containers label: the directory of volumes and the marker in etcd's data.
func (p *Pass) labeledPaths(r node.Resource) []labeledPath {
	var own labeledPath
	switch {
	case r.Dir != nil && !r.Dir.Volumes:
		own = labeledPath{r.Dir.Path, selinux.Directory}
	case r.File != nil && (r.File.Link != "" || r.File.LayerOf != nil):
		own = labeledPath{r.File.Path, selinux.Link}
	case r.File != nil && r.File.Once == "":
		own = labeledPath{r.File.Path, selinux.File}
	case r.Binary != nil:
		own = labeledPath{r.Binary.Path, selinux.File}
	default:
		return nil
	}
	paths := []labeledPath{own}
	for dir := filepath.Dir(own.path); dir != "/"; dir = filepath.Dir(dir) {
		if e := p.Inventory.Entry(node.KindDir.ID(dir)); e != nil && e.Created {
			paths = append(paths, labeledPath{dir, selinux.Directory})
		}
	}
	slices.Reverse(paths)
	return paths
}

// lookUpLabels asks the policy for the labels of all the pass's resources, once. Without SELinux it finds none.
func (p *Pass) lookUpLabels(ctx context.Context) error {
	if p.labels != nil || !selinux.IsEnabled(p.Machine) {
		return nil
	}
	byClass := map[selinux.FileClass][]string{}
	for _, r := range p.resources {
		for _, l := range p.labeledPaths(r) {
			byClass[l.class] = append(byClass[l.class], l.path)
		}
	}
	labels := map[labeledPath]selinux.Label{}
	for class, paths := range byClass {
		paths = slices.Compact(slices.Sorted(slices.Values(paths)))
		found, err := selinux.LookUpLabels(ctx, class, paths)
		if err != nil {
			return err
		}
		for i, path := range paths {
			labels[labeledPath{path, class}] = found[i]
		}
	}
	p.labels = labels
	return nil
}

// forWrongLabels calls do for each of r's paths whose label has another type than the policy's.
func (p *Pass) forWrongLabels(r node.Resource, do func(l labeledPath, is, want selinux.Label) error) error {
	if p.labels == nil {
		return nil
	}
	for _, l := range p.labeledPaths(r) {
		info, err := os.Lstat(p.Path(l.path))
		if err != nil {
			return machine.Ignore(fs.ErrNotExist, err)
		}
		isLinkToDir := l.class == selinux.Directory && !info.IsDir()
		isForeign := l.class == selinux.File && r.Binary != nil && r.Binary.Shared && !(binary{r.Binary}).installed(p, info)
		want := p.labels[l]
		if want == "" || isLinkToDir || isForeign {
			continue
		}
		is, err := selinux.ReadLabel(p.Path(l.path))
		if err == nil && is.Type() != want.Type() {
			err = do(l, is, want)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// diffLabels returns a change if a label of r is wrong. It skips the paths in reported, and adds those that it reports,
// so that a directory is one change and not one for each of its files.
func (p *Pass) diffLabels(r node.Resource, reported map[labeledPath]bool) (c *node.Change, err error) {
	err = p.forWrongLabels(r, func(l labeledPath, is, want selinux.Label) error {
		if !reported[l] {
			reported[l] = true
			reason := fmt.Sprintf("%s has the SELinux type %q, want %q", l.path, is.Type(), want.Type())
			c = &node.Change{Action: node.Update, Reason: reason}
		}
		return nil
	})
	return c, err
}

// applyLabels corrects the labels of r. It may run for several binaries at once.
func (p *Pass) applyLabels(r node.Resource) error {
	return p.forWrongLabels(r, func(l labeledPath, _, want selinux.Label) error {
		path, isBinary := p.Path(l.path), r.Binary != nil && l.class == selinux.File
		if isBinary {
			if err := unshareFile(path); err != nil {
				return err
			}
		}
		if err := selinux.SetLabel(path, want); err != nil {
			return err
		}
		if isBinary {
			return binary{r.Binary}.stamp(path, p.Inventory.Entry(r.ID()), durable.Sync(path))
		}
		if l.class == selinux.Link {
			return durable.SyncFS(filepath.Dir(path))
		}
		return durable.Sync(path)
	})
}

// unshareFile replaces a hard link with a copy. All names of a file have one label, and the name in containerd's store
// must keep its own.
func unshareFile(path string) error {
	info, err := os.Lstat(path)
	if err != nil || info.Sys().(*syscall.Stat_t).Nlink == 1 {
		return err
	}
	return files.Copy(path, path)
}

type selinuxModule struct{ *node.SELinuxModule }

func (s selinuxModule) diff(_ context.Context, p *Pass) (*node.Change, error) {
	installed, err := selinux.ReadModule(p.Machine, s.Name)
	switch {
	case err != nil || installed == s.CIL:
		return nil, err
	case installed == "":
		return &node.Change{Action: node.Create, After: s.CIL}, nil
	}
	return &node.Change{Action: node.Update, Before: installed, After: s.CIL}, nil
}

func (selinuxModule) claim(_ context.Context, _ *Pass, e *inventory.Entry) error {
	e.Created = true
	return nil
}

func (s selinuxModule) apply(ctx context.Context, p *Pass) error {
	return selinux.InstallModule(ctx, p.Machine, s.Name, s.CIL)
}
