package imagefile

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/slipway/slipway/internal/base/sanitize"
)

// nameOf is the full name of an image in an index, or "". docker and ctr write it as containerd's. Others have only the
// standard's annotation, which is often no more than a tag. A tag has neither a slash nor a colon.
func nameOf(d ocispec.Descriptor) string {
	if name := d.Annotations["io.containerd.image.name"]; name != "" {
		return name
	}
	if name := d.Annotations[ocispec.AnnotationRefName]; strings.ContainsAny(name, "/:") {
		return name
	}
	return ""
}

// isAttachment reports whether d is no image, but tells of one: an attestation, a signature or a list of its parts.
func isAttachment(d ocispec.Descriptor) bool {
	isArtifact := d.ArtifactType != "" && d.ArtifactType != ocispec.MediaTypeImageConfig && nameOf(d) == ""
	return isArtifact || d.Annotations["io.containerd.manifest.subject"] != "" || (d.Platform != nil && d.Platform.OS == "unknown")
}

// namedImages returns the images in the archive's index. It returns nil if there is no index, or if one has no name.
func (f *File) namedImages() ([]ocispec.Descriptor, error) {
	if f.entries["index.json"] == nil {
		return nil, nil
	}
	var index ocispec.Index
	if _, err := f.document("index.json", &index); err != nil {
		return nil, err
	}
	images := slices.DeleteFunc(index.Manifests, isAttachment)
	if slices.ContainsFunc(images, func(d ocispec.Descriptor) bool { return nameOf(d) == "" }) {
		return nil, nil
	}
	return images, nil
}

// readOCI reads images in the standard's layout. Their digests stay as they are.
// https://github.com/opencontainers/image-spec/blob/v1.1.1/image-layout.md
func (f *File) readOCI(images []ocispec.Descriptor, arch string) error {
	for name, entry := range f.entries {
		if hex, ok := strings.CutPrefix(name, "blobs/sha256/"); ok {
			f.blobs["sha256:"+hex] = entry
		}
	}
	var names []string
	byName := map[string][]ocispec.Descriptor{} // a name may stand once for each platform
	for _, d := range images {
		name := nameOf(d)
		if byName[name] == nil {
			names = append(names, name)
		}
		byName[name] = append(byName[name], d)
	}
	for _, name := range names {
		if err := f.readImage(name, byName[name], arch); err != nil {
			return fmt.Errorf("%s: %w", sanitize.Line(name), err)
		}
	}
	return nil
}

// candidate is the image for one platform.
type candidate struct {
	ocispec.Descriptor
	manifest ocispec.Manifest
	config   ocispec.Image
}

func (c candidate) variant() string { return cmp.Or(c.Platform, &c.config.Platform).Variant }

// readImage adds the image for linux/arch that entries of the archive's index lead to.
func (f *File) readImage(name string, entries []ocispec.Descriptor, arch string) error {
	all, err := f.candidates(entries, arch)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		return f.addForeign("other platforms", name)
	}
	// Later variants, such as amd64/v3 and arm64/v9, do not run on every processor.
	slices.SortStableFunc(all, func(a, b candidate) int { return strings.Compare(a.variant(), b.variant()) })
	fitting := slices.IndexFunc(all, func(c candidate) bool { return fits(c.config.Platform, arch) })
	best := all[max(fitting, 0)] // add notes one that does not fit as foreign
	best.MediaType = cmp.Or(best.manifest.MediaType, best.MediaType, ocispec.MediaTypeImageManifest)
	return f.add(blobOf(best.Descriptor), best.manifest, best.config, arch, []string{name})
}

// maxManifests ends the search in an index that contains itself.
const maxManifests = 1000

// candidates returns the images below entries, at any depth, but not those that an index declares for another platform.
func (f *File) candidates(entries []ocispec.Descriptor, arch string) (all []candidate, _ error) {
	for i := 0; i < len(entries); i++ {
		c := candidate{Descriptor: entries[i]}
		// An index also lists the platforms that were not saved.
		if c.Platform != nil && (!fits(*c.Platform, arch) || f.entries[blobPath(c.Descriptor)] == nil) {
			continue
		}
		var either struct {
			ocispec.Manifest
			Manifests []ocispec.Descriptor
		}
		if _, err := f.document(blobPath(c.Descriptor), &either); err != nil {
			return nil, err
		}
		if entries = append(entries, either.Manifests...); len(entries) > maxManifests {
			return nil, fmt.Errorf("its index has more than %d manifests", maxManifests)
		}
		if either.Manifests != nil {
			continue
		}
		c.manifest = either.Manifest
		if _, err := f.document(blobPath(c.manifest.Config), &c.config); err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	return all, nil
}

func fits(p ocispec.Platform, arch string) bool { return p.OS == "linux" && p.Architecture == arch }

func blobPath(d ocispec.Descriptor) string {
	return "blobs/" + sanitize.Line(strings.Replace(d.Digest.String(), ":", "/", 1))
}
