package blob

import (
	"archive/tar"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	digest "github.com/opencontainers/go-digest"

	"github.com/slipway/slipway/internal/base/durable"
)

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
