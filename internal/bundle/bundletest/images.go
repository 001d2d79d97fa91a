package bundletest

import (
	"io"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/bundle"
	"github.com/slipway/slipway/internal/node"
)

// WriteImages writes to path a bundle that holds these images, by name, and no program.
func WriteImages(t testing.TB, path, kubernetes string, images map[string]v1.Image) {
	t.Helper()
	m := bundle.Manifest{Format: bundle.FormatVersion, Kubernetes: kubernetes, Arch: "amd64"}
	blobs := map[string][]byte{}
	add := func(content []byte, err error) node.Blob {
		if err != nil {
			t.Fatal(err)
		}
		d := digest.FromBytes(content).String()
		blobs[d] = content
		return node.Blob{Digest: d, Size: int64(len(content))}
	}
	for name, image := range images {
		layers, err := image.Layers()
		if err != nil {
			t.Fatal(err)
		}
		mediaType, err := image.MediaType()
		if err != nil {
			t.Fatal(err)
		}
		i := bundle.Image{Name: name, Ref: bundle.ImageRef(name, kubernetes), Manifest: add(image.RawManifest()), Blobs: []node.Blob{add(image.RawConfigFile())}}
		i.Manifest.MediaType = string(mediaType)
		for _, layer := range layers {
			r, err := layer.Compressed()
			if err != nil {
				t.Fatal(err)
			}
			i.Blobs = append(i.Blobs, add(io.ReadAll(r)))
		}
		m.Images = append(m.Images, i)
	}
	write(t, path, m, blobs)
}
