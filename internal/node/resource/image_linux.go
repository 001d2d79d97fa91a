package resource

import (
	"context"
	"strings"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/inventory"
)

type image struct{ *node.Image }

func (i image) id() node.ResourceID { return node.KindImage.ID(i.Ref) }

// imageList is what a pass has read of containerd.
type imageList struct {
	down   bool
	byRef  map[string]containerd.Image
	client containerd.Client
}

func (p *Pass) imageList(ctx context.Context) (*imageList, error) {
	if p.images != nil {
		return p.images, nil
	}
	client, err := containerd.Dial(p.Machine)
	if err != nil {
		return nil, err
	}
	list, down, err := client.Images(ctx)
	if err != nil {
		client.Close()
		return nil, err
	}
	p.images = &imageList{down: down, byRef: list, client: client}
	return p.images, nil
}

// ResetImages drops the cached list of images, and closes the connection to containerd.
func (p *Pass) ResetImages() {
	if p.images != nil {
		p.images.client.Close()
		p.images = nil
	}
}

// diff, with containerd down, takes an image that was imported to be still there: that containerd
// is down shows by itself, and the comparison after it has been started finds out.
func (i image) diff(ctx context.Context, p *Pass) (*node.Change, error) {
	want := i.Manifest.Digest
	missing := &node.Change{Action: node.Create, After: want, Blobs: node.Resource{Image: i.Image}.Blobs()}
	list, err := p.imageList(ctx)
	if err != nil {
		return nil, err
	}
	if list.down {
		if e := p.Inventory.Entry(i.id()); e != nil && e.SHA256 == want && containerd.HasBlob(p.Machine, want) {
			return nil, nil
		}
		return missing, nil
	}
	got, ok := list.byRef[i.Ref]
	if !ok {
		return missing, nil
	}
	missing.Action, missing.Before = node.Update, got.Digest
	if got.Digest != want {
		return missing, nil
	}
	unpacked, synced, err := list.client.Unpacked(ctx, i.config())
	switch {
	case err != nil:
		return nil, err
	case !unpacked:
		missing.Reason = "not unpacked"
	case !got.Pinned:
		missing.Reason = "not pinned, the kubelet might delete it"
	case !synced:
		return &node.Change{Action: node.Update, Reason: "not verified, a power cut may have emptied its files"}, nil
	default:
		return nil, nil
	}
	return missing, nil
}

// config is the digest of the image's configuration, the first of its blobs.
func (i image) config() string {
	for _, b := range i.Blobs {
		if strings.Contains(b.MediaType, "config") || strings.Contains(b.MediaType, "container.image") {
			return b.Digest
		}
	}
	if len(i.Blobs) > 0 {
		return i.Blobs[0].Digest
	}
	return i.Manifest.Digest
}

func (i image) claim(context.Context, *Pass, *inventory.Entry) error { return nil }

func (i image) apply(ctx context.Context, p *Pass) error {
	return p.ImportImages(ctx, []node.Change{{ID: i.id(), Blobs: node.Resource{Image: i.Image}.Blobs()}})
}

// ImportImages imports the images of changes into containerd, and records them in the inventory. For a change without
// blobs, it verifies the files of the existing image instead.
func (p *Pass) ImportImages(ctx context.Context, changes []node.Change) error {
	var images []*node.Image
	for _, c := range changes {
		if i := p.resources[c.ID].Image; len(c.Blobs) > 0 {
			images = append(images, i)
		} else if err := containerd.Verify(ctx, p.Machine, i); err != nil {
			return err
		}
	}
	if len(images) > 0 {
		if err := containerd.Import(ctx, p.Machine, images); err != nil {
			return err
		}
	}
	p.ResetImages()
	for _, c := range changes {
		p.Inventory.Entry(c.ID).SHA256 = p.resources[c.ID].Image.Manifest.Digest
	}
	return inventory.Write(p.Machine, p.Inventory)
}

// releaseImage deletes the image from containerd, which must run.
func (p *Pass) releaseImage(ctx context.Context, ref string) error {
	client, err := containerd.Dial(p.Machine)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.Remove(ctx, ref)
}
