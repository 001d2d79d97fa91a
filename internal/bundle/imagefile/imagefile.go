// Package imagefile reads images out of the files that docker save, podman save, skopeo and ctr images export write.
package imagefile

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"

	"github.com/distribution/reference"
	digest "github.com/opencontainers/go-digest"
	"github.com/opencontainers/image-spec/specs-go"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/slipway/slipway/internal/base/sanitize"
	"github.com/slipway/slipway/internal/node"
)

// File is an open tar archive of container images.
type File struct {
	Images []node.Image // the references and blobs of the images
	// Foreign has the images that were left out because of their platform: for each reference, what it is for.
	Foreign map[string]string

	file    *os.File
	entries map[string]*io.SectionReader // of the archive, by name
	blobs   map[string]*io.SectionReader // of the images, by digest
}

// maxDocument bounds what is read into memory: manifests and configurations have some KiB.
const maxDocument = 16 << 20

// Open opens an image archive in OCI or Docker format, and lists its images for linux/arch. It returns an error if an
// image has no name. A compressed archive is unpacked into a temporary file. The caller must close the file.
func Open(name, arch string) (_ *File, err error) {
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	f := &File{Foreign: map[string]string{}, file: file, entries: map[string]*io.SectionReader{}, blobs: map[string]*io.SectionReader{}}
	defer func() {
		if err != nil {
			err = errors.Join(fmt.Errorf("%s: %w", name, err), f.Close())
		}
	}()
	if err := f.decompress(); err != nil {
		return nil, err
	}
	if err := f.index(); err != nil {
		return nil, err
	}
	// Newer files have both forms. Only that of OCI keeps the images' digests, but not always their names.
	images, err := f.namedImages()
	switch {
	case len(images) > 0:
		err = f.readOCI(images, arch)
	case f.entries["manifest.json"] != nil:
		err = f.readDocker(arch)
	case err == nil:
		err = errors.New("it has no image, or one without a name (a tag alone is none): " +
			"write it with docker save NAME:TAG, or with skopeo copy SOURCE oci-archive:FILE:NAME:TAG")
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// Close closes the file, and with it the readers of blobs.
func (f *File) Close() error { return f.file.Close() }

// Blob returns a reader for the blob with digest d, which must belong to one of f.Images. It does not verify the
// digest.
func (f *File) Blob(d string) io.ReadSeeker {
	r := f.blobs[d]
	return io.NewSectionReader(r, 0, r.Size())
}

// index notes where in the file each entry lies. Older files name a layer that several images have by links.
func (f *File) index() error {
	links := map[string]string{}
	for archive := tar.NewReader(f.file); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return fmt.Errorf("is no tar archive that can be read: %w. If it is compressed, decompress it first", err)
		}
		name := path.Clean(header.Name)
		switch header.Typeflag {
		case tar.TypeReg:
			offset, err := f.file.Seek(0, io.SeekCurrent)
			if err != nil {
				return err
			}
			f.entries[name] = io.NewSectionReader(f.file, offset, header.Size)
		case tar.TypeSymlink:
			links[name] = path.Join(path.Dir(name), header.Linkname)
		case tar.TypeLink:
			links[name] = path.Clean(header.Linkname)
		}
	}
	for name, target := range links {
		if f.entries[target] != nil {
			f.entries[name] = f.entries[target]
		}
	}
	return nil
}

// document decodes a small entry of JSON, and returns its bytes.
func (f *File) document(name string, into any) ([]byte, error) {
	entry := f.entries[name]
	if entry == nil {
		return nil, fmt.Errorf("it lacks %s: it was cut off, or written without all platforms", name)
	}
	if entry.Size() > maxDocument {
		return nil, fmt.Errorf("%s is larger than %d MiB", name, maxDocument>>20)
	}
	text, err := io.ReadAll(io.NewSectionReader(entry, 0, entry.Size()))
	if err == nil {
		err = json.Unmarshal(text, into)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return text, nil
}

// add takes in an image whose blobs are known, under its names.
func (f *File) add(manifest node.Blob, m ocispec.Manifest, config ocispec.Image, arch string, names []string) error {
	if len(names) == 0 {
		return errors.New("an image in it has no name: save it by its name, not by its ID")
	}
	if !fits(config.Platform, arch) {
		return f.addForeign(sanitize.Line(config.OS+"/"+config.Architecture), names...)
	}
	if len(config.RootFS.DiffIDs) != len(m.Layers) || len(m.Layers) == 0 {
		return fmt.Errorf("%s has %d layers, and its configuration tells of %d: it is no image that can run",
			names[0], len(m.Layers), len(config.RootFS.DiffIDs))
	}
	blobs := []node.Blob{blobOf(m.Config)}
	for _, l := range m.Layers {
		blobs = append(blobs, blobOf(l))
	}
	for _, b := range blobs {
		if f.blobs[b.Digest] == nil {
			return fmt.Errorf("%s lacks the layer %s: save the image with all its layers", names[0], b.Digest)
		}
	}
	for _, name := range names {
		ref, err := reference.ParseDockerRef(name)
		if err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
		f.Images = append(f.Images, node.Image{Ref: ref.String(), Manifest: manifest, Blobs: blobs})
	}
	return nil
}

// addForeign notes an image that is only for other platforms.
func (f *File) addForeign(platforms string, names ...string) error {
	for _, name := range names {
		ref, err := reference.ParseDockerRef(name)
		if err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
		f.Foreign[ref.String()] = platforms
	}
	return nil
}

func blobOf(d ocispec.Descriptor) node.Blob {
	return node.Blob{Digest: d.Digest.String(), Size: d.Size, MediaType: d.MediaType}
}

// keep makes bytes a blob.
func (f *File) keep(text []byte, mediaType string) ocispec.Descriptor {
	d := digest.FromBytes(text)
	f.blobs[d.String()] = io.NewSectionReader(bytes.NewReader(text), 0, int64(len(text)))
	return ocispec.Descriptor{MediaType: mediaType, Digest: d, Size: int64(len(text))}
}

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
	case bytes.HasPrefix(start, []byte(gzipMagic)):
		d.MediaType = ocispec.MediaTypeImageLayerGzip
	case bytes.HasPrefix(start, []byte(zstdMagic)):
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
