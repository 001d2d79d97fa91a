package bundle

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/safefile"
	"github.com/slipway/slipway/internal/node"
)

// maxManifest bounds what is read into memory before anything is known of a file.
const maxManifest = 16 << 20

// Bundle is an open bundle. Its methods are safe for concurrent use.
type Bundle struct {
	path     string
	file     *os.File
	size     int64
	manifest Manifest
	index    map[string]section // by digest
	crds     string

	signature []byte // of the manifest; nil if nobody has signed it
	signer    string // fingerprint of the key that made it
}

// section is where a blob lies in the file.
type section struct{ offset, size int64 }

// Open opens a bundle without checking who built it: use [OpenTrusted] before running its programs. It reads the
// manifest, the index and the CRDs, but no other blob. It returns [safefile.ErrUnsafe] if other users could have
// changed the file, and another error if the format is unsupported or blobs are missing. The caller must close the
// bundle.
func Open(path string) (*Bundle, error) {
	f, err := safefile.Open(path)
	return opened(path, f, err)
}

// OpenUntrusted is like [Open], but does not check the file's owner and permissions. Use it only to inspect a bundle.
func OpenUntrusted(path string) (*Bundle, error) {
	f, err := os.Open(path)
	return opened(path, f, err)
}

func opened(path string, f *os.File, err error) (*Bundle, error) {
	if err != nil {
		return nil, fmt.Errorf("open bundle: %w", err)
	}
	b := &Bundle{path: path, file: f, index: map[string]section{}}
	if err := b.read(); err != nil {
		return nil, errors.Join(fmt.Errorf("bundle %s: %w", path, err), f.Close())
	}
	return b, nil
}

// Close closes the file. Readers from [Bundle.Blob] stop working.
func (b *Bundle) Close() error { return b.file.Close() }

// Path returns the path that the bundle was opened with.
func (b *Bundle) Path() string { return b.path }

// Manifest returns the bundle's manifest. The caller must not modify its slices or maps.
func (b *Bundle) Manifest() Manifest { return b.manifest }

// Blob returns a reader for the stored, still compressed bytes of a blob. It does not verify the digest:
// [Bundle.Verify] and the receiving machine do.
func (b *Bundle) Blob(digest string) (*io.SectionReader, error) {
	s, ok := b.index[digest]
	if !ok {
		return nil, fmt.Errorf("bundle %s holds no blob %s", b.path, digest)
	}
	return io.NewSectionReader(b.file, s.offset, s.size), nil
}

// readChecked reads a small blob into memory and checks its digest. Errors call the blob by name.
func (b *Bundle) readChecked(name string, small node.Blob) ([]byte, error) {
	r, err := b.Blob(small.Digest)
	if err != nil {
		return nil, err
	}
	if r.Size() > maxManifest {
		return nil, fmt.Errorf("its %s has %d bytes, expected at most %d", name, r.Size(), maxManifest)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		return nil, err
	}
	if digest.FromBytes(text).String() != small.Digest {
		return nil, fmt.Errorf("its %s is damaged; copy the bundle again", name)
	}
	return text, nil
}

func (b *Bundle) read() error {
	info, err := b.file.Stat()
	if err != nil {
		return err
	}
	b.size = info.Size()
	entries := tar.NewReader(b.file) // skips over contents by seeking
	first, err := entries.Next()
	if err != nil || first.Name != manifestEntry || first.Size > maxManifest {
		return fmt.Errorf("is no bundle: expected a tar archive that begins with %s", manifestEntry)
	}
	text, err := io.ReadAll(entries)
	if err != nil {
		return fmt.Errorf("is cut off within %s; copy or build it again", manifestEntry)
	}
	if err := b.manifest.decode(text); err != nil {
		return err
	}
	if err := b.readIndex(entries); err != nil {
		return err
	}
	if err := b.complete(); err != nil || b.manifest.CRDs.Digest == "" {
		return err
	}
	crds, err := b.readChecked("list of CRDs", b.manifest.CRDs)
	b.crds = string(crds)
	return err
}

// decode takes the manifest out of its JSON.
func (m *Manifest) decode(text []byte) error {
	var header struct {
		Format int    `json:"format"`
		Needs  string `json:"needs"`
	}
	if err := json.Unmarshal(text, &header); err != nil {
		return fmt.Errorf("%s: %w", manifestEntry, err)
	}
	if header.Format != FormatVersion {
		return fmt.Errorf("has format %d, which came with the Slipway of %.10q, and this slipway reads only format %d: "+
			"build the bundle again with this slipway, or use the Slipway that built it", header.Format, header.Needs, FormatVersion)
	}
	if err := json.Unmarshal(text, m); err != nil {
		return fmt.Errorf("%s: %w", manifestEntry, err)
	}
	canonical, err := seal(*m)
	if err != nil {
		return err
	}
	if string(canonical) != string(text) {
		return fmt.Errorf("%s was changed: it is not what its digest %s says", manifestEntry, m.Digest)
	}
	return m.checkAdded()
}

// readIndex notes where each blob lies, up to the archive's end or to where the file is cut off.
func (b *Bundle) readIndex(entries *tar.Reader) error {
	for {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return nil // complete tells what is not there
		}
		if err != nil {
			return fmt.Errorf("read archive: %w", err)
		}
		if header.Name == signatureEntry && b.signature == nil {
			if err := b.readSignature(entries, header.Size); err != nil {
				return err
			}
			continue
		}
		d, err := blob.EntryDigest(header.Name)
		if err != nil {
			return err
		}
		offset, err := b.file.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		if offset+header.Size <= b.size {
			b.index[d] = section{offset, header.Size}
		}
	}
}

// complete reports every blob that the manifest names and the file lacks.
func (b *Bundle) complete() error {
	for _, binary := range b.manifest.Binaries {
		if binary.Image == "" {
			continue
		}
		if _, err := b.manifest.holder(binary); err != nil {
			return err
		}
	}
	var missing []error
	for _, o := range b.manifest.owners() {
		s, ok := b.index[o.blob.Digest]
		switch {
		case !ok:
			missing = append(missing, fmt.Errorf("%s (%s) is missing", o.name, o.blob.Digest))
		case s.size != o.blob.Size:
			missing = append(missing, fmt.Errorf("%s (%s) has %d bytes, not %d", o.name, o.blob.Digest, s.size, o.blob.Size))
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("is cut off or incomplete; copy or build it again: %w", errors.Join(missing...))
	}
	return nil
}

// owner is what a blob belongs to: "image etcd layer 1".
type owner struct {
	name string
	blob node.Blob
}

// owners lists every use of every blob, in the manifest's order.
func (m Manifest) owners() (all []owner) {
	if m.Modules.Digest != "" {
		all = append(all, owner{"list of modules", m.Modules})
	}
	if m.CRDs.Digest != "" {
		all = append(all, owner{"list of CRDs", m.CRDs})
	}
	for _, binary := range m.Binaries {
		if binary.Image == "" {
			all = append(all, owner{"binary " + binary.Name, binary.Blob})
		}
	}
	for _, image := range m.Images {
		all = append(all, owner{"image " + image.Name + " manifest", image.Manifest})
		for i, bl := range image.Blobs {
			name := "image " + image.Name + " config"
			if i > 0 {
				name = layerName(image.Name, i-1)
			}
			all = append(all, owner{name, bl})
		}
	}
	return all
}
