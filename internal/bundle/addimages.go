package bundle

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/distribution/reference"

	"github.com/slipway/slipway/internal/bundle/imagefile"
)

// AddImages writes a copy of b to path, with the user's images from files added for control planes and workers, and
// returns the new digest. It replaces images that were added earlier under the same name. The copy keeps the signature
// only if the digest is unchanged.
func AddImages(b *Bundle, path string, files ...*imagefile.File) (string, error) {
	m := b.manifest
	m.Images = slices.Clone(m.Images)
	all := b.sources()
	if err := m.addImages(all, files); err != nil {
		return "", err
	}
	sum, err := m.sum()
	if err != nil {
		return "", err
	}
	named := blobSet{}
	for _, o := range m.owners() {
		named[o.blob.Digest] = all[o.blob.Digest]
	}
	var signature []byte
	if sum == b.manifest.Digest {
		signature = b.signature
	}
	return sum, writeFile(path, func(w io.Writer) error { return writeArchive(w, m, signature, named) })
}

// WriteImages writes a bundle to path that holds only the images from files, so that they can be sent to machines.
func WriteImages(path, arch string, files ...*imagefile.File) error {
	m, blobs := Manifest{Format: FormatVersion, Arch: arch}, blobSet{}
	if err := m.addImages(blobs, files); err != nil {
		return err
	}
	return writeFile(path, func(w io.Writer) error { return writeArchive(w, m, nil, blobs) })
}

func (m *Manifest) addImages(blobs blobSet, files []*imagefile.File) error {
	for _, f := range files {
		for _, i := range f.Images {
			m.Images = slices.DeleteFunc(m.Images, func(o Image) bool { return o.Ref == i.Ref })
			m.Images = append(m.Images, Image{Name: i.Ref, Ref: i.Ref, Roles: []string{controlPlane, worker}, Added: true, Manifest: i.Manifest, Blobs: i.Blobs})
			for _, blob := range append(slices.Clone(i.Blobs), i.Manifest) {
				blobs[blob.Digest] = blobSource{size: blob.Size, open: func() (io.ReadCloser, error) { return io.NopCloser(f.Blob(blob.Digest)), nil }}
			}
		}
	}
	return m.checkAdded()
}

// AddedImages returns the references of the user's own images.
func (m Manifest) AddedImages() (refs []string) {
	for _, i := range m.Images {
		if i.Added {
			refs = append(refs, i.Ref)
		}
	}
	return refs
}

// checkAdded refuses added images that could take the place of the bundle's own.
// Components find images by Name, and containerd finds them by Ref or by ID. A full reference outside the bundle's
// registry is none of these.
func (m Manifest) checkAdded() error {
	for _, i := range m.Images {
		if !i.Added {
			continue
		}
		if full, err := reference.ParseDockerRef(i.Ref); err != nil || full.String() != i.Ref || i.Name != i.Ref {
			return fmt.Errorf("added image %.100q is listed as %.100q, expected one full reference for both: get the bundle again", i.Ref, i.Name)
		}
		if strings.HasPrefix(i.Ref, registry+"/") {
			return fmt.Errorf("%s is named as the cluster's own images are: give it another name", i.Ref)
		}
	}
	return nil
}
