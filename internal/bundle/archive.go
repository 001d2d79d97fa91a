package bundle

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"

	"github.com/klauspost/compress/zstd"
	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/durable"
)

const manifestEntry = "manifest.json"

// blobSource is where a blob's bytes come from while a bundle is written.
type blobSource struct {
	size int64
	open func() (io.ReadCloser, error)
	file string // of the cache; "" where the bytes come from elsewhere
}

// blobSet is the blobs of a bundle by digest.
type blobSet map[string]blobSource

func (s blobSet) addBytes(b []byte) {
	s[digest.FromBytes(b).String()] = blobSource{size: int64(len(b)), open: func() (io.ReadCloser, error) {
		return io.NopCloser(bytes.NewReader(b)), nil
	}}
}

func (s blobSet) addPacked(p packed) {
	s[p.Digest.String()] = blobSource{p.Size, func() (io.ReadCloser, error) { return os.Open(p.Path) }, p.Path}
}

// sum computes the value of [Manifest.Digest].
func (m Manifest) sum() (string, error) {
	m.Digest = ""
	open, err := json.Marshal(m)
	return digest.FromBytes(open).String(), err
}

// seal encodes m with its digest set.
func seal(m Manifest) (_ []byte, err error) {
	if m.Digest, err = m.sum(); err != nil {
		return nil, err
	}
	b, err := json.MarshalIndent(m, "", "  ")
	return append(b, '\n'), err
}

// writeArchive writes a bundle; signature is empty for one that nobody has signed. Its bytes depend on the arguments
// alone. Each blob is checked on its way: one that is not what its digest says, such as from a damaged cache, is an
// error.
func writeArchive(w io.Writer, m Manifest, signature []byte, blobs blobSet) error {
	manifest, err := seal(m)
	if err != nil {
		return err
	}
	out := tar.NewWriter(w)
	if err := writeText(out, manifestEntry, manifest); err != nil {
		return err
	}
	if len(signature) > 0 {
		if err := writeText(out, signatureEntry, signature); err != nil {
			return err
		}
	}
	for _, d := range slices.Sorted(maps.Keys(blobs)) {
		if err := blobs[d].writeEntry(out, d); err != nil {
			return fmt.Errorf("blob %s: %w", d, err)
		}
	}
	return out.Close()
}

func writeText(out *tar.Writer, name string, text []byte) error {
	if err := out.WriteHeader(entryHeader(name, int64(len(text)))); err != nil {
		return err
	}
	_, err := out.Write(text)
	return err
}

func (s blobSource) writeEntry(out *tar.Writer, d string) error {
	name, err := blob.EntryName(d)
	if err != nil {
		return err
	}
	r, err := s.open()
	if err != nil {
		return err
	}
	defer r.Close()
	if err := out.WriteHeader(entryHeader(name, s.size)); err != nil {
		return err
	}
	hash := digest.SHA256.Digester()
	if _, err := io.Copy(io.MultiWriter(out, hash.Hash()), r); err != nil {
		return err
	}
	got := hash.Digest().String()
	switch {
	case got != d && s.file != "":
		return fmt.Errorf("its bytes in the cache are %s: remove %s and build again", got, s.file)
	case got != d:
		return blob.CorruptError(d, got)
	}
	return nil
}

func entryHeader(name string, size int64) *tar.Header {
	return &tar.Header{Name: name, Size: size, Mode: 0o644, ModTime: epoch, Format: tar.FormatUSTAR}
}

// packed is something compressed into the cache.
type packed struct {
	Raw     digest.Digest `json:"-"` // of the bytes before compression
	RawSize int64         `json:"-"`
	Digest  digest.Digest `json:"digest"` // of the zstd bytes
	Size    int64         `json:"size"`
	Path    string        `json:"-"` // of the zstd bytes
}

// pack compresses what write writes, unless dir holds it compressed already; write is called up to
// twice and must write the same bytes.
func pack(dir string, write func(io.Writer) error) (packed, error) {
	hash, count := digest.SHA256.Digester(), counter(0)
	if err := write(io.MultiWriter(hash.Hash(), &count)); err != nil {
		return packed{}, err
	}
	// A cached blob is what this version of the encoder makes, or bundles would depend on the cache.
	base := filepath.Join(dir, hash.Digest().Encoded()+"-"+encoderVersion()+"-"+level(int64(count)).String())
	p := packed{Raw: hash.Digest(), RawSize: int64(count), Path: base + ".zst"}
	if note, err := os.ReadFile(base + ".json"); err == nil {
		if err := json.Unmarshal(note, &p); err != nil {
			return packed{}, fmt.Errorf("read %s.json: %w; remove it to build anew", base, err)
		}
		if info, err := os.Stat(p.Path); err == nil && info.Size() == p.Size {
			return p, nil
		}
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return packed{}, err
	}
	if err := p.compress(write); err != nil {
		return packed{}, err
	}
	note, err := json.Marshal(p)
	if err != nil {
		return packed{}, err
	}
	return p, durable.WriteFile(base+".json", note, 0o644)
}

func (p *packed) compress(write func(io.Writer) error) error {
	out, err := durable.Create(p.Path, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = out.Discard() }() // a temporary file; what matters failed before
	hash, count := digest.SHA256.Digester(), counter(0)
	// One thread, for the same bytes everywhere.
	enc, err := zstd.NewWriter(io.MultiWriter(out, hash.Hash(), &count),
		zstd.WithEncoderLevel(level(p.RawSize)), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return err
	}
	if err := write(enc); err != nil {
		return err
	}
	if err := enc.Close(); err != nil {
		return err
	}
	p.Digest, p.Size = hash.Digest(), int64(count)
	return out.Commit()
}

// level returns the best compression level, except for small inputs. It makes a bundle 6 % smaller than the next lower
// level, and decompresses equally fast.
func level(size int64) zstd.EncoderLevel {
	if size < 1<<20 {
		return zstd.SpeedDefault
	}
	return zstd.SpeedBestCompression
}

func encoderVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, dep := range info.Deps {
			if dep.Path == "github.com/klauspost/compress" {
				return dep.Version
			}
		}
	}
	return "unknown"
}

// counter counts the bytes written to it.
type counter int64

func (c *counter) Write(p []byte) (int, error) {
	*c += counter(len(p))
	return len(p), nil
}
