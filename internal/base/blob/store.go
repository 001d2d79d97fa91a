// Package blob stores content-addressed blobs in a directory on a node. It verifies each blob against its digest when
// the blob is written, and does not when it is read. Call [Store.DropCorrupt] before using the blobs of an earlier run.
package blob

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/klauspost/compress/zstd"
	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/durable"
)

// Store is a directory of blobs, each at sha256/HEX. It is made as needed. All methods are safe for
// concurrent use, also by several processes: a blob is there whole or not at all.
type Store struct{ Dir string }

// entryPrefix is the folder of blobs in a bundle and in a stream that Receive reads.
const entryPrefix = "blobs/"

// EntryName returns the name of the blob with digest d in a tar stream or a bundle: "blobs/sha256/HEX". It fails if d
// is not a SHA-256 digest.
func EntryName(d string) (string, error) {
	id, err := parse(d)
	if err != nil {
		return "", err
	}
	return entryPrefix + id.Algorithm().String() + "/" + id.Encoded(), nil
}

// EntryDigest returns the digest "sha256:HEX" for the tar entry "blobs/sha256/HEX". It is the inverse of [EntryName].
func EntryDigest(name string) (string, error) {
	hex, ok := strings.CutPrefix(name, entryPrefix+"sha256/")
	id := digest.NewDigestFromEncoded(digest.SHA256, hex)
	if !ok || id.Validate() != nil {
		return "", fmt.Errorf("entry %q is no blob: expected %ssha256/ and 64 hexadecimal digits", name, entryPrefix)
	}
	return id.String(), nil
}

// Missing returns those digests that the store does not hold, in their order, each once. It does not read the blobs.
func (s Store) Missing(digests []string) ([]string, error) {
	var missing []string
	seen := map[string]bool{}
	for _, d := range digests {
		path, err := s.path(d)
		if err != nil {
			return nil, err
		}
		if seen[d] {
			continue
		}
		seen[d] = true
		switch _, err := os.Stat(path); {
		case errors.Is(err, fs.ErrNotExist):
			missing = append(missing, d)
		case err != nil:
			return nil, fmt.Errorf("look for blob %s: %w", d, err)
		}
	}
	return missing, nil
}

// Verify reads the blob with digest d. The error is [fs.ErrNotExist] if it is not there, and [ErrCorrupt] if it is
// unreadable or does not match d any more.
func (s Store) Verify(d string) error {
	f, err := s.Open(d)
	if err != nil {
		return err
	}
	defer f.Close()
	got, err := digest.SHA256.FromReader(f)
	if err != nil {
		return fmt.Errorf("%w: %w", CorruptError(d, ""), err)
	}
	if got.String() != d {
		return CorruptError(d, got.String())
	}
	return nil
}

// DropCorrupt reads those of the blobs that the store has, and removes each that is corrupt.
func (s Store) DropCorrupt(digests []string) error {
	for _, d := range digests {
		err := s.Verify(d)
		if errors.Is(err, ErrCorrupt) {
			err = s.Remove(d)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// Open opens a blob for reading. The error is [fs.ErrNotExist] if it is not there.
func (s Store) Open(d string) (*os.File, error) {
	path, err := s.path(d)
	if err != nil {
		return nil, err
	}
	f, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("open blob %s: %w", d, err)
	}
	return f, nil
}

// Link makes the blob with digest d read-only, and creates a hard link to it at path, which must not exist. The error is
// [fs.ErrNotExist] if the blob is missing, and [syscall.EXDEV] if path is on another file system.
func (s Store) Link(d, path string) error {
	f, err := s.Open(d)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Chmod(0o444); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return os.Link(f.Name(), path)
}

// IsLink reports whether file is another name of the blob with digest d, as [Store.Link] makes one.
func (s Store) IsLink(d string, file fs.FileInfo) bool {
	path, err := s.path(d)
	if err != nil {
		return false
	}
	own, err := os.Stat(path)
	return err == nil && os.SameFile(own, file)
}

// Remove deletes the blob with digest d. A missing blob is not an error.
func (s Store) Remove(d string) error {
	path, err := s.path(d)
	if err != nil {
		return err
	}
	if err := durable.Remove(path); err != nil {
		return fmt.Errorf("remove blob %s: %w", d, err)
	}
	return nil
}

// path is where the blob lies. Validation keeps a digest from naming a file elsewhere.
func (s Store) path(d string) (string, error) {
	id, err := parse(d)
	if err != nil {
		return "", err
	}
	return filepath.Join(s.Dir, id.Algorithm().String(), id.Encoded()), nil
}

func parse(d string) (digest.Digest, error) {
	id, err := digest.Parse(d)
	if err != nil || id.Algorithm() != digest.SHA256 {
		return "", fmt.Errorf("%q is no digest: expected sha256: and 64 hexadecimal digits", d)
	}
	return id, nil
}

// staleAfter is the age at which the temporary file of an interrupted transfer is deleted.
const staleAfter = time.Hour

// Receive stores the blobs of a tar stream whose entries are named by EntryName, to the stream's end.
// Each is checked while it is written and appears only once it is whole: a changed byte is
// [ErrCorrupt], and blobs before it stay. A blob that is there already is replaced.
//
// A blob is on the disk before it gets its name, so a power cut leaves no partial one. A stream cut
// off between two entries is no error here; ask Missing for what did not come.
func (s Store) Receive(r io.Reader) error {
	if err := s.prepare(); err != nil {
		return err
	}
	tr := tar.NewReader(r)
	for {
		header, err := tr.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("receive blobs: %w", err)
		}
		d, err := EntryDigest(header.Name)
		if err != nil {
			return fmt.Errorf("receive blobs: %w", err)
		}
		if header.Typeflag != tar.TypeReg {
			return fmt.Errorf("receive blobs: entry %q is not a regular file", header.Name)
		}
		if err := s.store(d, tr); err != nil {
			return fmt.Errorf("receive: %w", err)
		}
	}
}

// Put stores the content of r as the blob with digest d, atomically. It fails if the content does not match d.
func (s Store) Put(d string, r io.Reader) error {
	if err := s.prepare(); err != nil {
		return err
	}
	return s.store(d, r)
}

func (s Store) prepare() error {
	dir := filepath.Join(s.Dir, digest.SHA256.String())
	if err := cmp.Or(durable.MkdirAll(dir, 0o700), sweep(dir)); err != nil {
		return fmt.Errorf("receive blobs: %w", err)
	}
	return nil
}

// store writes r to the blob's place by way of a temporary file beside it.
func (s Store) store(d string, r io.Reader) (err error) {
	path, err := s.path(d)
	if err != nil {
		return err
	}
	tmp, err := os.CreateTemp(filepath.Dir(path), tempPrefix+"*")
	if err != nil {
		return fmt.Errorf("blob %s: %w", d, err)
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, os.Remove(tmp.Name()))
		}
	}()
	hash := digest.SHA256.Digester()
	_, err = io.CopyBuffer(io.MultiWriter(tmp, hash.Hash()), r, make([]byte, 256<<10))
	if err = errors.Join(err, tmp.Sync(), tmp.Close()); err != nil {
		return fmt.Errorf("blob %s: %w", d, err)
	}
	if got := hash.Digest().String(); got != d {
		return CorruptError(d, got)
	}
	if err := durable.Rename(tmp.Name(), path); err != nil {
		return fmt.Errorf("blob %s: %w", d, err)
	}
	return nil
}

const tempPrefix = ".receiving-"

// sweep removes the temporary files of earlier runs that were killed.
func sweep(dir string) error {
	left, err := filepath.Glob(filepath.Join(dir, tempPrefix+"*"))
	if err != nil {
		return err
	}
	for _, path := range left {
		info, err := os.Stat(path)
		if err == nil && time.Since(info.ModTime()) > staleAfter {
			err = os.Remove(path)
		}
		if err != nil && !os.IsNotExist(err) {
			return err
		}
	}
	return nil
}

// ErrCorrupt matches the errors that [CorruptError] returns.
var ErrCorrupt = errors.New("corrupt")

// CorruptError returns the error about a blob whose bytes do not have the digest want. got is the digest that they
// have, or "" if it is unknown.
func CorruptError(want, got string) error {
	if got == "" {
		return fmt.Errorf("blob %s is %w", want, ErrCorrupt)
	}
	return fmt.Errorf("blob %s is %w: its bytes are %s", want, ErrCorrupt, got)
}

// maxWindow limits the zstd window, and so the decoder's memory, in bytes. Slipway's encoders use at most 16 MiB.
// Without a limit, a few bytes of input could demand half a GiB.
const maxWindow = 32 << 20

// Decompress returns a zstd decoder that reads from r, with its window limited to 32 MiB. The caller must close it.
func Decompress(r io.Reader, options ...zstd.DOption) (*zstd.Decoder, error) {
	return zstd.NewReader(r, append(options, zstd.WithDecoderMaxWindow(maxWindow))...)
}
