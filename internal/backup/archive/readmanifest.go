package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io"
)

// ReadManifest returns the manifest of an archive and the checksum stored at its end, in hex. It reads only the start
// and the end of the file, through read. size is the file's size, and path is used in errors.
//
// It checks the manifest's signature (see [Manifest.SignedBy]) but not the checksum: [Open] does that. It returns a
// [*DamagedError] if the file is truncated or is not an archive.
func ReadManifest(path string, size int64, read func(offset, length int64) ([]byte, error)) (m Manifest, sum string, err error) {
	a := &Archive{path: path, size: size}
	if size < TrailerSize+2*block || size%block != 0 {
		return m, "", a.damaged("it is cut off, or no archive: %d bytes are no whole blocks", size)
	}
	end, err := read(size-TrailerSize, TrailerSize)
	if err != nil {
		return m, "", err
	}
	hash := make([]byte, sha256.Size)
	if len(end) == TrailerSize {
		_, err = hex.Decode(hash, end[block:block+2*sha256.Size])
	}
	if err != nil || !bytes.Equal(end, trailer(hash)) {
		return m, "", a.damaged("it is cut off, or no archive: it does not end with its sum")
	}
	head, err := read(0, block)
	if err != nil {
		return m, "", err
	}
	h, err := a.next(tar.NewReader(bytes.NewReader(head)), manifestEntry)
	if err != nil {
		return m, "", err
	}
	if h.Size == 0 || h.Size > maxManifest {
		return m, "", a.damaged("%s has %d bytes, expected 1 to %d", manifestEntry, h.Size, maxManifest)
	}
	rest, err := read(block, min(h.Size+padding(h.Size)+block+maxSignature, size-TrailerSize-block))
	if err != nil {
		return m, "", err
	}
	if m, err = a.head(tar.NewReader(io.MultiReader(bytes.NewReader(head), bytes.NewReader(rest)))); err != nil {
		return m, "", err
	}
	return m, hex.EncodeToString(hash), nil
}
