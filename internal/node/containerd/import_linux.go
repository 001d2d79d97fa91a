package containerd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"sync"

	digest "github.com/opencontainers/go-digest"
	"golang.org/x/sync/errgroup"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// batch is images that are imported together: what they share is handled once.
type batch struct {
	machine.Machine
	Client
	images  []manifestInfo
	blobs   []node.Blob // each once
	unpacks map[digest.Digest]func() error
}

// Import adds images to containerd from the machine's blob store, and unpacks and pins them. Unlike `ctr images
// import`, it hard-links blobs where it can. Each image appears only once it is complete.
func Import(ctx context.Context, m machine.Machine, images []*node.Image) error {
	client, err := Dial(m)
	if err != nil {
		return err
	}
	defer client.Close()
	b := batch{Machine: m, Client: client, unpacks: map[digest.Digest]func() error{}}
	for _, i := range images {
		if err := b.read(i); err != nil {
			return fmt.Errorf("import image %s: %w", i.Ref, err)
		}
	}
	if err := client.underLease(ctx, b.make); err != nil {
		return fmt.Errorf("import images: %w", err)
	}
	return nil
}

// read takes an image into the batch, whose blobs must all have been sent.
func (b *batch) read(i *node.Image) error {
	seen := map[string]bool{}
	for _, blob := range b.blobs {
		seen[blob.Digest] = true
	}
	var digests []string
	for _, blob := range (node.Resource{Image: i}).Blobs() {
		digests = append(digests, blob.Digest)
		if !seen[blob.Digest] {
			seen[blob.Digest] = true
			b.blobs = append(b.blobs, blob)
		}
	}
	missing, err := b.Blobs().Missing(digests)
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return fmt.Errorf("%d blobs have not been sent to this machine, such as %s: apply again", len(missing), missing[0])
	}
	c, err := readContents(i, b.decode)
	if err != nil {
		return err
	}
	b.images = append(b.images, c)
	return nil
}

// decode decodes a small blob of JSON.
func (b *batch) decode(d string, v any) error {
	r, err := b.Blobs().Open(d)
	if err != nil {
		return err
	}
	defer r.Close()
	text, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}

// make brings in the blobs, then unpacks the layers and names the images.
func (b *batch) make(ctx context.Context) error {
	links := errgroup.Group{}
	links.SetLimit(runtime.NumCPU())
	for _, blob := range b.blobs {
		links.Go(func() error {
			defer exit.OnPanic()
			return linkBlob(b.Machine, blob.Digest)
		})
	}
	if err := links.Wait(); err != nil {
		return err
	}
	if err := durable.SyncDir(ContentPath(b.Machine, "")); err != nil {
		return err
	}
	labels := map[string]map[string]string{}
	for _, i := range b.images {
		labels[i.Manifest.Digest] = i.references()
	}
	for _, blob := range b.blobs {
		if err := b.adopt(ctx, b.Blobs(), blob, labels[blob.Digest]); err != nil {
			return err
		}
	}
	b.plan(ctx)
	work := errgroup.Group{}
	for _, i := range b.images {
		work.Go(func() error {
			defer exit.OnPanic()
			for _, chain := range i.chains {
				if err := b.unpacks[chain](); err != nil {
					return fmt.Errorf("unpack %s: %w", i.Ref, err)
				}
			}
			return b.createImage(ctx, i)
		})
	}
	return work.Wait()
}

// plan prepares one function per snapshot, which unpacks it on the first call.
func (b *batch) plan(ctx context.Context) {
	slots := make(chan struct{}, runtime.NumCPU()) // containerd unpacks one layer with about one processor
	var lock sync.Mutex
	var done, total int64
	for _, i := range b.images {
		for n, chain := range i.chains {
			if b.unpacks[chain] != nil {
				continue
			}
			l := i.layer(n)
			total += l.blob.Size
			b.unpacks[chain] = sync.OnceValue(func() error {
				slots <- struct{}{}
				defer func() { <-slots }()
				err := b.unpack(ctx, b.Machine, l)
				lock.Lock()
				defer lock.Unlock()
				done += l.blob.Size
				b.Emit(event.Event{Kind: event.Progress, Subject: "images", Done: done, Total: total})
				return err
			})
		}
	}
}
