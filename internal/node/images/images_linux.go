// Package images loads, lists and removes container images on the machine for the user. It does not remove images of
// the cluster's bundle.
package images

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// Load imports images into containerd from the machine's blob store, and deletes their blobs from the store. It pins
// the images, so that the kubelet does not delete them. It locks the machine.
func Load(ctx context.Context, m machine.Machine, list []*node.Image) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	if _, err := containerd.Import(ctx, m, list); err != nil {
		return err
	}
	var errs []error
	for _, i := range list {
		m.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: string(node.KindImage.ID(i.Ref))})
		for _, b := range (node.Resource{Image: i}).Blobs() {
			errs = append(errs, m.Blobs().Remove(b.Digest))
		}
	}
	return errors.Join(errs...)
}

// List returns the images in containerd, sorted by name. It omits references by digest, and fails if containerd does
// not run.
func List(ctx context.Context, m machine.Machine, _ struct{}) ([]node.ImageInfo, error) {
	inv, err := inventory.Read(m)
	if err != nil {
		return nil, err
	}
	client, err := containerd.Dial(m)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	all, down, err := client.Images(ctx)
	if err != nil {
		return nil, err
	}
	if down {
		return nil, errors.New("containerd does not run")
	}
	out := []node.ImageInfo{}
	for _, ref := range slices.Sorted(maps.Keys(all)) {
		isBundled := inv.Entry(node.KindImage.ID(ref)) != nil
		if !isBundled && (strings.HasPrefix(ref, "sha256:") || strings.Contains(ref, "@sha256:")) {
			continue // the kubelet's other names of the same images
		}
		out = append(out, node.ImageInfo{Ref: ref, Digest: all[ref].Digest, Pinned: all[ref].Pinned, Bundle: isBundled})
	}
	return out, nil
}

// Remove deletes the named images from containerd, and ignores missing ones. If one belongs to the cluster's bundle, it
// fails and deletes none. It locks the machine.
func Remove(ctx context.Context, m machine.Machine, refs []string) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	held, err := List(ctx, m, struct{}{})
	if err != nil {
		return err
	}
	client, err := containerd.Dial(m)
	if err != nil {
		return err
	}
	defer client.Close()
	for _, i := range held {
		if !slices.Contains(refs, i.Ref) {
			continue
		}
		if i.Bundle {
			return fmt.Errorf("image %s is from the cluster's bundle", i.Ref)
		}
	}
	for _, i := range held {
		if !slices.Contains(refs, i.Ref) {
			continue
		}
		last := !slices.ContainsFunc(held,
			func(o node.ImageInfo) bool { return o.Digest == i.Digest && !slices.Contains(refs, o.Ref) })
		if err := client.RemoveWithAliases(ctx, i.Ref, i.Digest, last); err != nil {
			return fmt.Errorf("remove image %s: %w", i.Ref, err)
		}
		m.Emit(event.Event{Kind: event.Changed, Minor: true, Subject: string(node.KindImage.ID(i.Ref)), Message: "removed"})
	}
	return nil
}
