package imagefile

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"path"

	digest "github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// readDocker reads images as docker save has always written them. They have no manifest of their own there, so they get
// one.
// https://github.com/moby/docker-image-spec/blob/v1.3.1/spec.md#combined-image-json--filesystem-changeset-format
func (f *File) readDocker(arch string) error {
	var images []struct {
		Config           string
		RepoTags, Layers []string
	}
	if _, err := f.document("manifest.json", &images); err != nil {
		return err
	}
	for _, i := range images {
		var config ocispec.Image
		text, err := f.document(path.Clean(i.Config), &config)
		if err != nil {
			return err
		}
		m := ocispec.Manifest{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: ocispec.MediaTypeImageManifest, Config: f.keep(text, ocispec.MediaTypeImageConfig)}
		for _, name := range i.Layers {
			layer, err := f.layer(path.Clean(name))
			if err != nil {
				return err
			}
			m.Layers = append(m.Layers, layer)
		}
		encoded, err := json.Marshal(m)
		if err != nil {
			return err
		}
		if err := f.add(blobOf(f.keep(encoded, m.MediaType)), m, config, arch, i.RepoTags); err != nil {
			return err
		}
	}
	return nil
}

// layer makes an entry a blob, as it is.
func (f *File) layer(name string) (d ocispec.Descriptor, err error) {
	entry := f.entries[name]
	if entry == nil {
		return d, fmt.Errorf("it lacks %s: it was cut off", name)
	}
	start := make([]byte, 4)
	if _, err := entry.ReadAt(start, 0); err != nil {
		return d, fmt.Errorf("%s: %w", name, err)
	}
	d = ocispec.Descriptor{MediaType: ocispec.MediaTypeImageLayer, Size: entry.Size()}
	switch {
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}):
		d.MediaType = ocispec.MediaTypeImageLayerGzip
	case bytes.Equal(start, []byte{0x28, 0xb5, 0x2f, 0xfd}):
		d.MediaType = ocispec.MediaTypeImageLayerZstd
	}
	hash := digest.SHA256.Digester()
	if _, err := io.Copy(hash.Hash(), io.NewSectionReader(entry, 0, entry.Size())); err != nil {
		return d, err
	}
	d.Digest = hash.Digest()
	f.blobs[d.Digest.String()] = entry
	return d, nil
}
