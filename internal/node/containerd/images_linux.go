package containerd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	contentapi "github.com/containerd/containerd/api/services/content/v1"
	imagesapi "github.com/containerd/containerd/api/services/images/v1"
	snapshotsapi "github.com/containerd/containerd/api/services/snapshots/v1"
	digest "github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// Image is the manifest digest of an image in containerd, and whether it is pinned against the kubelet's garbage
// collection.
type Image struct {
	Digest string
	Pinned bool
}

// Images returns all images by reference. If containerd does not run, down is true and the error is nil.
func (c Client) Images(ctx context.Context) (list map[string]Image, down bool, err error) {
	ctx, cancel := c.call(ctx)
	defer cancel()
	answer, err := imagesapi.NewImagesClient(c.conn).List(ctx, &imagesapi.ListImagesRequest{})
	if status.Code(err) == codes.Unavailable {
		return nil, true, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("ask containerd for its images: %w", err)
	}
	list = map[string]Image{}
	for _, i := range answer.Images {
		list[i.Name] = Image{Digest: i.Target.GetDigest(), Pinned: i.Labels[pinnedLabel] == pinnedValue}
	}
	return list, false, nil
}

// Unpacked reports whether the image with that config digest is unpacked, and whether its files are known to be synced
// to disk and have kept their size. [Verify] ensures the latter.
func (c Client) Unpacked(ctx context.Context, m machine.Machine, config string) (unpacked, synced bool, err error) {
	ctx, cancel := c.call(ctx)
	defer cancel()
	answer, err := contentapi.NewContentClient(c.conn).Info(ctx, &contentapi.InfoRequest{Digest: config})
	if status.Code(err) == codes.NotFound {
		return false, false, nil
	}
	if err != nil {
		return false, false, fmt.Errorf("ask containerd for %s: %w", config, err)
	}
	for label, chain := range answer.Info.GetLabels() {
		name, ok := strings.CutPrefix(label, snapshotLabel)
		if !ok {
			continue
		}
		_, err := snapshotsapi.NewSnapshotsClient(c.conn).Stat(ctx, &snapshotsapi.StatSnapshotRequest{
			Snapshotter: name, Key: chain,
		})
		if status.Code(err) == codes.NotFound {
			continue
		}
		if err != nil || name != snapshotter {
			return err == nil, true, err
		}
		layers, err := c.statChain(ctx, chain)
		return true, !slices.ContainsFunc(layers, func(l *snapshotsapi.Info) bool { return !isVerified(m, l) }), err
	}
	return false, false, nil
}

// Remove deletes the image reference ref. containerd then collects the content that nothing else uses. A missing image
// is not an error.
func (c Client) Remove(ctx context.Context, ref string) error {
	ctx, cancel := c.call(ctx)
	defer cancel()
	_, err := imagesapi.NewImagesClient(c.conn).Delete(ctx, &imagesapi.DeleteImageRequest{Name: ref})
	if status.Code(err) == codes.NotFound {
		return nil
	}
	return err
}

// RemoveWithAliases deletes the image reference ref. If last is set, it also deletes all other references to the
// manifest digest, such as those that containerd added for the kubelet.
func (c Client) RemoveWithAliases(ctx context.Context, ref, manifest string, last bool) error {
	if err := c.Remove(ctx, ref); err != nil || !last {
		return err
	}
	rest, down, err := c.Images(ctx)
	if err != nil || down {
		return err
	}
	var errs []error
	for other, i := range rest {
		if i.Digest == manifest {
			errs = append(errs, c.Remove(ctx, other))
		}
	}
	return errors.Join(errs...)
}

// ImageDigests returns the manifest digests of the images in the machine's containerd, by reference. It fails if containerd
// does not run.
func ImageDigests(ctx context.Context, m machine.Machine) (map[string]string, error) {
	client, err := Dial(m)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	list, down, err := client.Images(ctx)
	if err != nil {
		return nil, err
	}
	if down {
		return nil, errors.New("containerd does not run")
	}
	out := map[string]string{}
	for ref, i := range list {
		out[ref] = i.Digest
	}
	return out, nil
}

// IsTruncated reports whether unpacked files of the image with that manifest digest have become shorter.
func IsTruncated(ctx context.Context, m machine.Machine, manifest string) (bool, error) {
	var found ocispec.Manifest
	if err := decodeContent(m, manifest, &found); err != nil {
		return false, err
	}
	c, err := Dial(m)
	if err != nil {
		return false, err
	}
	defer c.Close()
	ctx, cancel := c.call(ctx)
	defer cancel()
	config, err := contentapi.NewContentClient(c.conn).Info(ctx, &contentapi.InfoRequest{Digest: found.Config.Digest.String()})
	if err != nil {
		return false, err
	}
	layers, err := c.statChain(ctx, config.Info.GetLabels()[snapshotLabel+snapshotter])
	return slices.ContainsFunc(layers, func(l *snapshotsapi.Info) bool { return loss(m, l).bytes > 0 }), err
}

// upperLabel names the directory of a layer's own files. containerd.toml asks for it.
// https://github.com/containerd/containerd/blob/v2.4.2/plugins/snapshots/overlay/overlay.go
const upperLabel = "containerd.io/snapshot/overlay.upperdir"

// Layer identifies one layer of an image in containerd.
type Layer struct {
	Digest string // of its blob
	Chain  string // chain ID, the name of its snapshot
}

// Layers returns the layers of an image, topmost first. It reads them from containerd's content store.
func Layers(m machine.Machine, i *node.Image) ([]Layer, error) {
	image, err := readContents(i, func(d string, v any) error { return decodeContent(m, d, v) })
	if err != nil {
		return nil, err
	}
	var out []Layer
	for n, chain := range slices.Backward(image.chains) {
		out = append(out, Layer{Digest: image.manifest.Layers[n].Digest.String(), Chain: chain.String()})
	}
	return out, nil
}

// LayerDir returns the directory with the unpacked files of the layer that has that chain ID.
func (c Client) LayerDir(ctx context.Context, chain string) (string, error) {
	ctx, cancel := c.call(ctx)
	defer cancel()
	answer, err := snapshotsapi.NewSnapshotsClient(c.conn).Stat(ctx, &snapshotsapi.StatSnapshotRequest{
		Snapshotter: snapshotter, Key: chain,
	})
	if err != nil {
		return "", fmt.Errorf("ask containerd for snapshot %s: %w", chain, err)
	}
	return layerDir(answer.Info)
}

func layerDir(snapshot *snapshotsapi.Info) (string, error) {
	dir := snapshot.GetLabels()[upperLabel]
	if dir == "" {
		return "", fmt.Errorf("containerd does not tell where snapshot %s lies: it runs with another configuration than Slipway's", snapshot.GetName())
	}
	return dir, nil
}

// decodeContent decodes a small blob of JSON out of containerd's content store.
func decodeContent(m machine.Machine, d string, v any) error {
	text, err := os.ReadFile(ContentPath(m, d))
	if err != nil {
		return err
	}
	if got := node.Hash(text); got != d {
		return fmt.Errorf("its bytes in containerd's store are %s", got)
	}
	return json.Unmarshal(text, v)
}

// manifestInfo holds what the manifest and the configuration of an image say.
type manifestInfo struct {
	*node.Image
	manifest ocispec.Manifest
	diffs    []digest.Digest // of the layers, uncompressed
	chains   []digest.Digest // names of the snapshots of each layer on those below it
}

// readContents reads what decode decodes of the blobs of i.
func readContents(i *node.Image, decode func(d string, v any) error) (manifestInfo, error) {
	c := manifestInfo{Image: i}
	var config ocispec.Image
	if err := decode(i.Manifest.Digest, &c.manifest); err != nil {
		return c, fmt.Errorf("blob %s: %w", i.Manifest.Digest, err)
	}
	if err := decode(c.manifest.Config.Digest.String(), &config); err != nil {
		return c, fmt.Errorf("blob %s: %w", c.manifest.Config.Digest, err)
	}
	c.diffs = config.RootFS.DiffIDs
	if len(c.diffs) != len(c.manifest.Layers) || len(c.diffs) == 0 {
		return c, fmt.Errorf("its configuration tells of %d layers, its manifest of %d: build the bundle again",
			len(c.diffs), len(c.manifest.Layers))
	}
	c.chains = identity.ChainIDs(slices.Clone(c.diffs)) // works in place
	return c, nil
}

// layer returns layer n of the image; 0 is the lowest.
func (c manifestInfo) layer(n int) layer {
	l := layer{blob: c.manifest.Layers[n], diff: c.diffs[n], chain: c.chains[n]}
	if n > 0 {
		l.parent = c.chains[n-1].String()
	}
	return l
}

// references are the labels by which containerd knows what the image's manifest refers to.
// https://github.com/containerd/containerd/blob/v2.4.2/core/images/mediatypes.go
func (c manifestInfo) references() map[string]string {
	labels := map[string]string{"containerd.io/gc.ref.content.config": c.manifest.Config.Digest.String()}
	for n, l := range c.manifest.Layers {
		labels["containerd.io/gc.ref.content.l."+strconv.Itoa(n)] = l.Digest.String()
	}
	return labels
}
