package containerd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"sync"
	"time"

	diffapi "github.com/containerd/containerd/api/services/diff/v1"
	imagesapi "github.com/containerd/containerd/api/services/images/v1"
	snapshotsapi "github.com/containerd/containerd/api/services/snapshots/v1"
	"github.com/containerd/containerd/api/types"
	digest "github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/fieldmaskpb"

	"github.com/slipway/slipway/internal/base/blob"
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
	fresh   []string // chain IDs of the layers that had no snapshot
}

// Import adds images to containerd from the machine's blob store, and unpacks and pins them. Unlike `ctr images
// import`, it hard-links blobs where it can. Each image appears only once it is complete.
//
// It returns the chain IDs of the layers that it has unpacked. containerd has checked their files on the way.
func Import(ctx context.Context, m machine.Machine, images []*node.Image) (unpacked []string, _ error) {
	client, err := Dial(m)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	b := batch{Machine: m, Client: client, unpacks: map[digest.Digest]func() error{}}
	for _, i := range images {
		if err := b.read(i); err != nil {
			return nil, fmt.Errorf("import image %s: %w", i.Ref, err)
		}
	}
	if err := client.underLease(ctx, b.make); err != nil {
		for _, used := range b.blobs { // they were checked on arrival, and the disk may have damaged one since
			err = errors.Join(dropIfCorrupt(m, used.Digest), err)
		}
		return nil, fmt.Errorf("import images: %w", err)
	}
	return b.fresh, nil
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
	if got := node.Hash(text); got != d {
		return blob.CorruptError(d, got)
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
				isNew, err := b.unpack(ctx, b.Machine, l)
				lock.Lock()
				defer lock.Unlock()
				if isNew {
					b.fresh = append(b.fresh, l.chain.String())
				}
				done += l.blob.Size
				b.Emit(event.Event{Kind: event.Progress, Subject: "images", Done: done, Total: total})
				return err
			})
		}
	}
}

// Labels that containerd's own unpacker sets.
// https://github.com/containerd/containerd/blob/v2.4.2/core/unpack/unpacker.go
const (
	targetLabel       = "containerd.io/snapshot.ref" // Prepare says AlreadyExists where this snapshot is there
	diffLabel         = "containerd.io/snapshot/diff-id"
	parentLabel       = "containerd.io/snapshot/parent-chain-id"
	uncompressedLabel = "containerd.io/uncompressed"
)

// layer is one layer to be unpacked on those below it.
type layer struct {
	blob   ocispec.Descriptor
	diff   digest.Digest
	chain  digest.Digest
	parent string // chain of those below; "" for the lowest
}

// unpack makes the layer's snapshot, unless there is one. A snapshot bears its name only once it is complete and
// on the disk: containerd syncs its record of a snapshot, but not the files, unless it is asked to.
func (c Client) unpack(ctx context.Context, m machine.Machine, l layer) (isNew bool, err error) {
	if err = c.tryUnpack(ctx, m, l); status.Code(err) == codes.AlreadyExists {
		// containerd has begun with an empty database, and its snapshotter still has the names from before. They are
		// collected once any snapshot was removed, as that of the first try was.
		if err = c.collectGarbage(ctx); err == nil {
			err = c.tryUnpack(ctx, m, l)
		}
	}
	if errors.Is(err, errUnpacked) {
		return false, c.verify(ctx, m, l)
	}
	return err == nil, err
}

var errUnpacked = errors.New("the layer has a snapshot already")

func (c Client) tryUnpack(ctx context.Context, m machine.Machine, l layer) (err error) {
	snapshots := snapshotsapi.NewSnapshotsClient(c.conn)
	labels := map[string]string{targetLabel: l.chain.String(), diffLabel: l.diff.String()}
	if l.parent != "" {
		labels[parentLabel] = l.parent
	}
	key := "extract-" + strconv.FormatInt(time.Now().UnixNano(), 10) + " " + l.chain.String()
	prepared, err := snapshots.Prepare(ctx, &snapshotsapi.PrepareSnapshotRequest{
		Snapshotter: snapshotter, Key: key, Parent: l.parent, Labels: labels,
	})
	if status.Code(err) == codes.AlreadyExists {
		return errUnpacked
	}
	if err != nil {
		return err
	}
	defer func() {
		if err != nil {
			_, removeErr := snapshots.Remove(context.WithoutCancel(ctx), &snapshotsapi.RemoveSnapshotRequest{
				Snapshotter: snapshotter, Key: key,
			})
			err = errors.Join(err, removeErr)
		}
	}()
	applied, err := diffapi.NewDiffClient(c.conn).Apply(ctx, &diffapi.ApplyRequest{
		Diff: descriptor(l.blob), Mounts: prepared.Mounts, SyncFs: true})
	if err != nil {
		return err
	}
	if got := applied.Applied.GetDigest(); got != l.diff.String() {
		return fmt.Errorf("layer %s holds %s, expected %s: build the bundle again", l.blob.Digest, got, l.diff)
	}
	labels[syncedLabel] = "true"
	_, err = snapshots.Commit(ctx, &snapshotsapi.CommitSnapshotRequest{
		Snapshotter: snapshotter, Name: l.chain.String(), Key: key, Labels: labels,
	})
	if err != nil {
		return err
	}
	if err := c.markVerified(ctx, m, l.chain.String()); err != nil {
		return err
	}
	return c.label(ctx, l.blob.Digest.String(), map[string]string{uncompressedLabel: l.diff.String()})
}

// createImage creates the image record, which makes the complete image visible to the kubelet.
func (c Client) createImage(ctx context.Context, i manifestInfo) error {
	chain := i.chains[len(i.chains)-1].String()
	if err := c.label(ctx, i.manifest.Config.Digest.String(), map[string]string{snapshotLabel + snapshotter: chain}); err != nil {
		return err
	}
	images := imagesapi.NewImagesClient(c.conn)
	record := &imagesapi.Image{Name: i.Ref, Labels: map[string]string{pinnedLabel: pinnedValue}, Target: &types.Descriptor{
		MediaType: cmp.Or(i.manifest.MediaType, i.Manifest.MediaType), Digest: i.Manifest.Digest, Size: i.Manifest.Size}}
	_, err := images.Create(ctx, &imagesapi.CreateImageRequest{Image: record})
	if status.Code(err) == codes.AlreadyExists {
		_, err = images.Update(ctx, &imagesapi.UpdateImageRequest{Image: record,
			UpdateMask: &fieldmaskpb.FieldMask{Paths: []string{"target", "labels." + pinnedLabel}}})
	}
	if err != nil {
		return fmt.Errorf("name image %s: %w", i.Ref, err)
	}
	return nil
}

func descriptor(d ocispec.Descriptor) *types.Descriptor {
	return &types.Descriptor{MediaType: d.MediaType, Digest: d.Digest.String(), Size: d.Size}
}
