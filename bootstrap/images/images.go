// Package images loads, lists and removes the user's container images on nodes that cannot pull from a registry.
package images

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/distribution/reference"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/bundle/imagefile"
	"github.com/slipway/slipway/internal/config"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/statedir"
)

// inputError is a wrong argument.
type inputError struct{ error }

// ExitCode is for exit.Code.
func (inputError) ExitCode() int { return exit.Input }

// Open opens the named image archives, such as docker save writes, and reads their images for the architecture arch.
// The caller must call closeAll.
func Open(arch string, names []string) (files []*imagefile.File, closeAll func() error, err error) {
	closeAll = func() error {
		var errs []error
		for _, f := range files {
			errs = append(errs, f.Close())
		}
		return errors.Join(errs...)
	}
	for _, name := range names {
		f, err := imagefile.Open(name, arch)
		if err != nil {
			return nil, nil, inputError{errors.Join(err, closeAll())}
		}
		files = append(files, f)
	}
	return files, closeAll, nil
}

// reach connects to the named nodes, or to all that run pods if none is named.
func reach(ctx context.Context, f *fleet.Fleet, names []string) error {
	for _, name := range names {
		if !slices.ContainsFunc(f.Cluster.Nodes, func(n config.Node) bool {
			return n.Name == name && n.Role != config.LoadBalancer
		}) {
			return inputError{fmt.Errorf("%s declares no control plane or worker %q", f.Cluster.File, name)}
		}
	}
	if err := f.LoadCerts(); errors.Is(err, statedir.ErrEmpty) { // requests must name the cluster's ID
		if err := fleet.ReachControlPlanes(ctx, f); err != nil && !errors.Is(err, statedir.ErrEmpty) {
			return err
		}
	} else if err != nil {
		return err
	}
	f.Declare(nil) // the control planes that were reached get new connections
	f.Declare(slices.DeleteFunc(slices.Clone(f.Cluster.Nodes), func(n config.Node) bool {
		return n.Role == config.LoadBalancer || len(names) > 0 && !slices.Contains(names, n.Name)
	}))
	return f.RunParallelStage("connect", f.Machines, func(m *fleet.Machine, _ event.Sink) error { return m.Reach(ctx) })
}

// Load imports all images in the named archive files on the given nodes, or on all control planes and workers if nodes
// is empty. A node receives only the blobs that it lacks. Load returns the references of the images.
func Load(ctx context.Context, f *fleet.Fleet, names, nodes []string) (refs []string, err error) {
	if err := reach(ctx, f, nodes); err != nil {
		return nil, err
	}
	facts, err := f.Machines[0].Agent.GatherFacts(ctx, node.FactsRequest{})
	if err != nil {
		return nil, err
	}
	arch := facts.Arch
	files, closeFiles, err := Open(arch, names)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, closeFiles()) }()
	dir, err := scratch.New(os.TempDir(), "slipway-images-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	if err := bundle.WriteImages(dir.Path("images.bundle"), arch, files...); err != nil {
		return nil, err
	}
	packed, err := bundle.Open(dir.Path("images.bundle"))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, packed.Close()) }()
	var images []node.Image
	var needed []node.Change
	for _, i := range packed.Manifest().Images {
		resource := i.Resource()
		images, refs = append(images, *resource.Image), append(refs, i.Ref)
		needed = append(needed, node.Change{ID: resource.ID(), Action: node.Create, Blobs: resource.Blobs()})
	}
	return refs, f.RunParallelStage("images", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		if err := m.Agent.SendBlobs(ctx, packed, needed, sink); err != nil {
			return err
		}
		return m.Agent.LoadImages(ctx, images, sink)
	})
}

// Image is a container image with the nodes that have it.
type Image struct {
	node.ImageInfo
	Nodes []string `json:"nodes"`
}

// List returns the images on the given nodes, sorted by reference. Without nodes, it asks all control planes and
// workers.
func List(ctx context.Context, f *fleet.Fleet, nodes []string) ([]Image, error) {
	if err := reach(ctx, f, nodes); err != nil {
		return nil, err
	}
	var lock sync.Mutex
	found := map[string][]node.ImageInfo{}
	err := f.RunParallelStage("images", f.Machines, func(m *fleet.Machine, _ event.Sink) error {
		held, err := m.Agent.ListImages(ctx)
		lock.Lock()
		defer lock.Unlock()
		found[m.Node.Name] = held
		return err
	})
	out := []Image{}
	for _, m := range f.Machines {
		for _, i := range found[m.Node.Name] {
			at := slices.IndexFunc(out, func(h Image) bool { return h.ImageInfo == i })
			if at < 0 {
				at, out = len(out), append(out, Image{ImageInfo: i})
			}
			out[at].Nodes = append(out[at].Nodes, m.Node.Name)
		}
	}
	slices.SortStableFunc(out, func(a, b Image) int { return strings.Compare(a.Ref, b.Ref) })
	return out, err
}

// Find returns the named images with the nodes that hold them. It leaves out images that no node holds.
func Find(ctx context.Context, f *fleet.Fleet, names, nodes []string) ([]Image, error) {
	refs, err := fullNames(names)
	if err != nil {
		return nil, err
	}
	held, err := List(ctx, f, nodes)
	return slices.DeleteFunc(held, func(h Image) bool { return !slices.Contains(refs, h.Ref) }), err
}

// fullNames adds the default registry and tag to names that have none.
func fullNames(names []string) (refs []string, err error) {
	for _, name := range names {
		ref, err := reference.ParseDockerRef(name)
		if err != nil {
			return nil, inputError{fmt.Errorf("%q: %w", name, err)}
		}
		refs = append(refs, ref.String())
	}
	return refs, nil
}

// Remove removes the named images from the given nodes, or from all control planes and workers if nodes is empty. It
// returns the full references of the images.
func Remove(ctx context.Context, f *fleet.Fleet, names, nodes []string) (refs []string, err error) {
	if refs, err = fullNames(names); err != nil {
		return nil, err
	}
	if err := reach(ctx, f, nodes); err != nil {
		return nil, err
	}
	return refs, f.RunParallelStage("images", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		return m.Agent.RemoveImages(ctx, refs, sink)
	})
}
