package bundle

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/slipway/slipway/internal/imagefile"
)

// AddImages writes the bundle b anew, with images of the user's for all machines that run pods. An image that was added before under the same name is
// replaced. Nobody has signed what comes out.
func AddImages(b *Bundle, path string, files ...*imagefile.File) error {
	m := b.manifest
	m.Images = slices.Clone(m.Images)
	all := b.sources()
	if err := m.addImages(all, files); err != nil {
		return err
	}
	named := blobSet{}
	for _, o := range m.owners() {
		named[o.blob.Digest] = all[o.blob.Digest]
	}
	return writeFile(path, func(w io.Writer) error { return writeArchive(w, m, nil, named) })
}

// OfImages writes a bundle of nothing but images, to send them to machines.
func OfImages(path, arch string, files ...*imagefile.File) error {
	m, blobs := Manifest{Format: FormatVersion, Arch: arch}, blobSet{}
	if err := m.addImages(blobs, files); err != nil {
		return err
	}
	return writeFile(path, func(w io.Writer) error { return writeArchive(w, m, nil, blobs) })
}

func (m *Manifest) addImages(blobs blobSet, files []*imagefile.File) error {
	for _, f := range files {
		for _, i := range f.Images {
			if strings.HasPrefix(i.Ref, registry+"/") {
				return fmt.Errorf("%s is named as the cluster's own images are: give it another name", i.Ref)
			}
			m.Images = slices.DeleteFunc(m.Images, func(o Image) bool { return o.Ref == i.Ref })
			m.Images = append(m.Images, Image{Name: i.Ref, Ref: i.Ref, Roles: []string{controlPlane, worker}, Added: true, Manifest: i.Manifest, Blobs: i.Blobs})
			for _, blob := range append(slices.Clone(i.Blobs), i.Manifest) {
				blobs[blob.Digest] = blobSource{size: blob.Size, open: func() (io.ReadCloser, error) { return io.NopCloser(f.Blob(blob.Digest)), nil }}
			}
		}
	}
	return nil
}
