package imagefile

import (
	"compress/bzip2"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"

	"github.com/klauspost/compress/zstd"
)

// The first bytes of compressed files.
const (
	gzipMagic  = "\x1f\x8b"
	zstdMagic  = "\x28\xb5\x2f\xfd"
	bzip2Magic = "BZh"
)

// decompress replaces a compressed f.file with a temporary one that has its content, because blobs are read in any order.
func (f *File) decompress() error {
	start := make([]byte, len(zstdMagic))
	if _, err := f.file.ReadAt(start, 0); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	packed := io.NewSectionReader(f.file, 0, math.MaxInt64)
	switch start := string(start); {
	case strings.HasPrefix(start, gzipMagic):
		r, err := gzip.NewReader(packed)
		if err != nil {
			return err
		}
		return f.replaceWith(r)
	case strings.HasPrefix(start, zstdMagic):
		r, err := zstd.NewReader(packed)
		if err != nil {
			return err
		}
		defer r.Close()
		return f.replaceWith(r)
	case strings.HasPrefix(start, bzip2Magic):
		return f.replaceWith(bzip2.NewReader(packed))
	}
	return nil
}

func (f *File) replaceWith(content io.Reader) error {
	plain, err := os.CreateTemp("", "slipway-image-")
	if err != nil {
		return err
	}
	defer f.file.Close()
	f.file = plain
	if err := os.Remove(plain.Name()); err != nil { // without a name it ends with the process
		return err
	}
	if _, err := io.Copy(plain, content); err != nil {
		return fmt.Errorf("it cannot be decompressed into %s (TMPDIR): %w", os.TempDir(), err)
	}
	_, err = plain.Seek(0, io.SeekStart)
	return err
}
