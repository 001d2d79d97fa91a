package containerd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	contentapi "github.com/containerd/containerd/api/services/content/v1"
	imagesapi "github.com/containerd/containerd/api/services/images/v1"
	snapshotsapi "github.com/containerd/containerd/api/services/snapshots/v1"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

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
// to disk. [Verify] ensures the latter.
func (c Client) Unpacked(ctx context.Context, config string) (unpacked, synced bool, err error) {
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
		stat, err := snapshotsapi.NewSnapshotsClient(c.conn).Stat(ctx, &snapshotsapi.StatSnapshotRequest{
			Snapshotter: name, Key: chain,
		})
		if status.Code(err) != codes.NotFound {
			return err == nil, name != snapshotter || stat.GetInfo().GetLabels()[syncedLabel] != "", err
		}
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
