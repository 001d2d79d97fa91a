package resource

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/files"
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
	if damaged, err := p.findDamage(ctx, layout.ContainerdService); err != nil || len(damaged) > 0 {
		return missing, err // the store is about to be moved aside
	}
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
	unpacked, synced, err := list.client.Unpacked(ctx, p.Machine, i.config())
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
		unpacked, err := containerd.Import(ctx, p.Machine, images)
		if err != nil {
			return err
		}
		p.unpacked = append(p.unpacked, unpacked...)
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

// layerCopies begins the path of each copy of a layer. Programs can run from containerd's directory, and hard links to
// its snapshots need no space there.
const layerCopies = layout.Containerd + "/slipway-layer-"

// layerLink is a file with [node.File.LayerOf]. It links to a copy, and never to a snapshot: once containerd's store is
// wiped, any image can get the snapshot's number.
type layerLink struct{ *node.File }

// layerCopy returns the directory to which the link at path leads.
func layerCopy(path string) string { return layerCopies + filepath.Base(path) }

// isLayerLink reports whether path is a link to its [layerCopy].
func (p *Pass) isLayerLink(path string) bool {
	target, err := os.Readlink(p.Path(path))
	return err == nil && target == p.Path(layerCopy(path))
}

// diff does not ask containerd, which may be down. The path of the link stands for the image.
func (l layerLink) diff(_ context.Context, p *Pass) (*node.Change, error) {
	if p.isLayerLink(l.Path) && p.Exists(l.Path+l.LayerOf.Path) {
		return nil, nil
	}
	return &node.Change{Action: node.Create, After: "a link to a copy of the layer with " + l.LayerOf.Path + " of " + l.LayerOf.Ref}, nil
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
			if err := copyLayer(p.Path(dir), p.Path(layerCopy(l.Path))); err != nil {
				return fmt.Errorf("copy a layer of image %s: %w", ref, err)
			}
			return files.ReplaceLink(p.Path(l.Path), p.Path(layerCopy(l.Path)))
		}
	}
	return fmt.Errorf("image %s holds no %s: build the bundle again", ref, l.LayerOf.Path)
}

// copyLayer replaces the directory to with the files and links below from. It appears whole or not at all, and only
// root can enter it.
func copyLayer(from, to string) error {
	tmp := files.TempPath(to)
	if err := rmtree.RemoveAll(tmp); err != nil {
		return err
	}
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		target := tmp + strings.TrimPrefix(path, from)
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return os.Mkdir(target, 0o700)
		case d.Type()&^fs.ModeSymlink != 0: // a whiteout or a device
			return nil
		}
		if err := os.Link(path, target); err != nil { // the snapshots may have a file system of their own
			return files.Copy(path, target)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if err := durable.SyncFS(tmp); err != nil {
		return err
	}
	if err := rmtree.RemoveAll(to); err != nil {
		return err
	}
	return durable.Rename(tmp, to)
}

// releaseLayerCopy deletes the copy of a layer, if path is the link to one.
func (p *Pass) releaseLayerCopy(path string) error {
	if !p.isLayerLink(path) {
		return nil
	}
	return rmtree.RemoveAll(p.Path(layerCopy(path)))
}
