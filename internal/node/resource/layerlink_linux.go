package resource

import (
	"context"
	"fmt"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
)

// layerLink is a file with [node.File.LayerOf].
type layerLink struct{ *node.File }

// diff does not ask containerd, which may be down. The path of the link stands for the image.
func (l layerLink) diff(_ context.Context, p *Pass) (*node.Change, error) {
	if p.Exists(l.Path + l.LayerOf.Path) {
		return nil, nil
	}
	return &node.Change{Action: node.Create, After: "a link to the layer with " + l.LayerOf.Path + " of " + l.LayerOf.Ref}, nil
}

func (l layerLink) claim(_ context.Context, p *Pass, e *inventory.Entry) error {
	e.Created = true
	return p.claimParents(l.Path)
}

func (l layerLink) apply(ctx context.Context, p *Pass) error {
	ref := l.LayerOf.Ref
	layers, err := containerd.Layers(p.Machine, p.resources[node.KindImage.ID(ref)].Image)
	if err != nil {
		return fmt.Errorf("image %s: %w", ref, err)
	}
	client, err := containerd.Dial(p.Machine)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, layer := range layers {
		dir, err := client.LayerDir(ctx, layer.Chain)
		if err != nil {
			return fmt.Errorf("image %s: %w", ref, err)
		}
		if p.Exists(dir + l.LayerOf.Path) {
			return files.ReplaceLink(p.Path(l.Path), p.Path(dir))
		}
	}
	return fmt.Errorf("image %s holds no %s: build the bundle again", ref, l.LayerOf.Path)
}
