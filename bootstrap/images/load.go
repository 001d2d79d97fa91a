package images

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/bootstrap/operation"
	"github.com/slipway/slipway/bootstrap/step"
	"github.com/slipway/slipway/internal/base/arch"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
)

// Load returns the operation that imports all images in the named archive files on the given nodes, or on all control planes and workers if nodes
// is empty. A node receives the images for its architecture, and only the blobs that it lacks. An image that does not fit
// a node is an error if the node was given, and otherwise a warning.
func Load(names, nodes []string) operation.Operation[*Plan] {
	return operation.Returning(operation.Images, func(ctx context.Context, f *fleet.Fleet, p *Plan) error {
		return planLoad(ctx, f, names, nodes, p)
	})
}

func planLoad(ctx context.Context, f *fleet.Fleet, names, nodes []string, p *Plan) error {
	if err := reach(ctx, f, nodes); err != nil {
		return err
	}
	if err := fleet.ForEach(f.Machines, func(m *fleet.Machine) error {
		if err := m.GatherSelectedFacts(ctx, node.FactsRequest{}); err != nil {
			return err
		}
		return arch.Check(m.Facts.Arch)
	}); err != nil {
		return err
	}
	byArch := fleet.NamesByArch(f.Machines)
	architectures := slices.Sorted(maps.Keys(byArch))
	archives, err := Open(names, architectures)
	if err != nil {
		return err
	}
	f.OnClose(archives.Close)
	for _, architecture := range architectures {
		for _, ref := range archives.Unfit(architecture) {
			problem := fmt.Errorf("%s does not fit %s: save it for linux/%s, too", ref, fleet.JoinWithAnd(byArch[architecture]), architecture)
			if len(nodes) > 0 {
				return inputError{problem}
			}
			p.Warnings = append(p.Warnings, problem.Error())
		}
	}
	p.Value = archives.Refs(architectures...)
	p.Steps = step.New("images", "the images are imported", func(ctx context.Context) error { return distribute(ctx, f, archives) },
		fleet.Names(f.Machines)...)
	return nil
}

// distribute packs the images of each architecture into a temporary bundle, and imports them on f's machines.
func distribute(ctx context.Context, f *fleet.Fleet, archives Archives) (err error) {
	dir, err := scratch.New(os.TempDir(), "slipway-images-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove()) }()
	packed := map[string]*bundle.Bundle{}
	for architecture, files := range archives {
		path := dir.Path(architecture + ".bundle")
		if err := bundle.WriteImages(path, architecture, files...); err != nil {
			return err
		}
		if packed[architecture], err = bundle.Open(path); err != nil {
			return err
		}
		defer packed[architecture].Close()
	}
	return f.RunParallelStage("images", f.Machines, func(m *fleet.Machine, sink event.Sink) error {
		return importImages(ctx, m, packed[m.Facts.Arch], sink)
	})
}

func importImages(ctx context.Context, m *fleet.Machine, from *bundle.Bundle, sink event.Sink) error {
	var images []node.Image
	var needed []node.Change
	for _, i := range from.Manifest().Images {
		resource := i.Resource()
		images = append(images, *resource.Image)
		needed = append(needed, node.Change{ID: resource.ID(), Action: node.Create, Blobs: resource.Blobs()})
	}
	if len(images) == 0 {
		return nil
	}
	if err := m.Agent.SendBlobs(ctx, from, needed, sink); err != nil {
		return err
	}
	return m.Agent.LoadImages(ctx, images, sink)
}
