package imagefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// nameOf is the full name of an image in an index, or "". docker and ctr write it as containerd's. Others have only the
// standard's annotation, which is often no more than a tag.
func nameOf(d ocispec.Descriptor) string {
	if name := d.Annotations["io.containerd.image.name"]; name != "" {
		return name
	}
	if name := d.Annotations[ocispec.AnnotationRefName]; strings.Contains(name, "/") {
		return name
	}
	return ""
}

// named reports whether the index names every image in it.
func (f *File) named() bool {
	var index ocispec.Index
	if _, err := f.document("index.json", &index); err != nil {
		return false
	}
	for _, d := range index.Manifests {
		if nameOf(d) == "" {
			return false
		}
	}
	return len(index.Manifests) > 0
}

// readOCI reads images in the standard's layout. Their digests stay as they are.
// https://github.com/opencontainers/image-spec/blob/v1.1.1/image-layout.md
func (f *File) readOCI(arch string) error {
	for name, entry := range f.entries {
		if hex, ok := strings.CutPrefix(name, "blobs/sha256/"); ok {
			f.blobs["sha256:"+hex] = entry
		}
	}
	var index ocispec.Index
	if _, err := f.document("index.json", &index); err != nil {
		return err
	}
	for _, d := range index.Manifests {
		if err := f.readImage(d, arch); err != nil {
			return fmt.Errorf("%s: %w", nameOf(d), err)
		}
	}
	return nil
}

// readImage adds the image that an entry of the archive's index names.
func (f *File) readImage(entry ocispec.Descriptor, arch string) error {
	d, err := f.forPlatform(entry, arch)
	if errors.Is(err, errForeign) {
		return f.addForeign("other platforms", nameOf(entry))
	} else if err != nil {
		return err
	}
	var m ocispec.Manifest
	var config ocispec.Image
	if _, err := f.document(blobPath(d), &m); err != nil {
		return err
	}
	if _, err := f.document(blobPath(m.Config), &config); err != nil {
		return err
	}
	if m.MediaType == "" {
		return errors.New("its manifest does not say what it is (mediaType)")
	}
	return f.add(blobOf(d), m, config, arch, []string{nameOf(entry)})
}

// errForeign means that the archive lacks an image for the wanted platform.
var errForeign = errors.New("it is for other platforms")

// forPlatform finds the manifest for the machines where there is one for each of several platforms.
func (f *File) forPlatform(d ocispec.Descriptor, arch string) (ocispec.Descriptor, error) {
	var what struct {
		Manifests json.RawMessage `json:"manifests"`
	}
	if _, err := f.document(blobPath(d), &what); err != nil || what.Manifests == nil {
		return d, err
	}
	var each []ocispec.Descriptor
	if err := json.Unmarshal(what.Manifests, &each); err != nil {
		return d, err
	}
	each = slices.DeleteFunc(each, func(one ocispec.Descriptor) bool {
		p := one.Platform
		return p == nil || p.OS != "linux" || p.Architecture != arch || f.entries[blobPath(one)] == nil
	})
	if len(each) == 0 {
		return d, errForeign
	}
	// Later variants, such as amd64/v3 and arm64/v9, do not run on every processor.
	return slices.MinFunc(each, func(a, b ocispec.Descriptor) int { return strings.Compare(a.Platform.Variant, b.Platform.Variant) }), nil
}

func blobPath(d ocispec.Descriptor) string { return path.Join("blobs/sha256", d.Digest.Encoded()) }
