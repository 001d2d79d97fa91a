package agent

import (
	"bytes"
	"context"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node"
)

// DeleteSparedImages deletes the old images that the last applied state kept for running pods. See [node.State.Spared].
func (a *Agent) DeleteSparedImages(ctx context.Context, sink event.Sink) error {
	return a.events(ctx, bytes.NewReader(nil), sink, "delete-images")
}

// LoadImages imports images into the machine's containerd. [Agent.SendBlobs] must have transferred their blobs.
func (a *Agent) LoadImages(ctx context.Context, images []node.Image, sink event.Sink) error {
	return a.change(ctx, images, sink, "load-images")
}

// ListImages returns the images in the machine's containerd, sorted by name.
func (a *Agent) ListImages(ctx context.Context) (held []node.ImageInfo, err error) {
	err = a.request(ctx, struct{}{}, &held, "images")
	return held, err
}

// RemoveImages deletes the named images from the machine's containerd. It refuses images of the cluster's bundle.
func (a *Agent) RemoveImages(ctx context.Context, refs []string, sink event.Sink) error {
	return a.change(ctx, refs, sink, "remove-images")
}
