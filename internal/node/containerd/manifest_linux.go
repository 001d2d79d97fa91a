package containerd

import (
	"fmt"
	"slices"
	"strconv"

	digest "github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/identity"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/slipway/slipway/internal/node"
)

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
