package containerd

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"slices"

	snapshotsapi "github.com/containerd/containerd/api/services/snapshots/v1"

	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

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
