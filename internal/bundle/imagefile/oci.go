package imagefile

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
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
		name := nameOf(d)
		d, err := f.forPlatform(d, arch)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		var m ocispec.Manifest
		var config ocispec.Image
		if _, err := f.document(blobPath(d), &m); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if _, err := f.document(blobPath(m.Config), &config); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		if m.MediaType == "" {
			return fmt.Errorf("%s: its manifest does not say what it is (mediaType)", name)
		}
		if err := f.add(blobOf(d), m, config, arch, []string{name}); err != nil {
			return err
		}
	}
	return nil
}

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
	for _, one := range each {
		if p := one.Platform; p != nil && p.OS == "linux" && p.Architecture == arch && f.entries[blobPath(one)] != nil {
			return one, nil
		}
	}
	return d, errors.New("it is there for other platforms than linux/" + arch + ": save it with --platform linux/" + arch)
}

func blobPath(d ocispec.Descriptor) string { return path.Join("blobs/sha256", d.Digest.Encoded()) }
