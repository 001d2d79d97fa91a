package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/sanitize"
)

// Size limits in bytes, for the entries that are held in memory and for the size that a snapshot may claim.
const (
	maxManifest = 1 << 20
	maxSpec     = 4 << 20
	maxSecrets  = 16 << 20
	maxSnapshot = 1 << 40
)

// Archive is an open archive whose checksum has been verified. It is safe for concurrent use.
type Archive struct {
	path        string
	file        io.ReaderAt
	size        int64
	sum         string // of all bytes before the tail
	close       func() error
	manifest    Manifest
	manifestSum string
	spec        []byte
	sealed      []byte
	snapshot    *io.SectionReader // compressed
}

// Open opens the archive at path, and reads the whole file to verify its checksum. It returns a [*DamagedError] if the
// file was changed or truncated. The caller must close the archive.
func Open(path string) (*Archive, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("backup %s is no regular file", path)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	a, err := read(path, f, info.Size())
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	a.close = f.Close
	return a, nil
}

// Close releases the file.
func (a *Archive) Close() error { return a.close() }

// Manifest returns the archive's manifest.
func (a *Archive) Manifest() Manifest { return a.manifest }

// ClusterFile returns a copy of the cluster file in the archive, in HCL.
func (a *Archive) ClusterFile() []byte { return bytes.Clone(a.spec) }

// Sum returns the SHA-256 checksum of the file without its trailer, in hex.
func (a *Archive) Sum() string { return a.sum }

// Size returns the size of the file in bytes.
func (a *Archive) Size() int64 { return a.size }

func (a *Archive) damaged(format string, args ...any) error {
	return &DamagedError{Path: a.path, Reason: sanitize.Line(fmt.Sprintf(format, args...))} // which may quote the file
}

func read(path string, file io.ReaderAt, size int64) (*Archive, error) {
	a := &Archive{path: path, file: file, size: size}
	if err := a.checkSum(); err != nil {
		return nil, err
	}
	offset, length, err := a.entries(io.NewSectionReader(file, 0, size-TrailerSize))
	if err != nil {
		return nil, err
	}
	a.snapshot = io.NewSectionReader(file, offset, length)
	return a, nil
}

// Scan checks what [Open] checks while it reads the archive once from r, and returns its cluster file. sum is the
// result of [ReadManifest].
func Scan(path string, size int64, sum string, r io.Reader) (clusterFile []byte, err error) {
	a, h := &Archive{path: path, size: size}, sha256.New()
	body := &counted{r: io.TeeReader(io.LimitReader(r, size-TrailerSize), h)}
	_, _, unfit := a.entries(body)
	if _, err := io.CopyN(io.Discard, body, size-TrailerSize-body.n); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != sum {
		return nil, a.damaged("it is damaged: its bytes have the sum %s, and at its end stands another", got)
	}
	return a.spec, unfit
}

// entries reads and checks the entries before the snapshot, and returns where the snapshot lies in the file.
func (a *Archive) entries(r io.Reader) (offset, length int64, err error) {
	body := &counted{r: r}
	files := tar.NewReader(body)
	if a.manifest, err = a.head(files); err != nil {
		return 0, 0, err
	}
	if a.spec, err = a.entry(files, specEntry, maxSpec); err != nil {
		return 0, 0, err
	}
	if a.sealed, err = a.entry(files, secretsEntry, maxSecrets); err != nil {
		return 0, 0, err
	}
	if is := (Sums{Spec: hexSum(a.spec), Secrets: hexSum(a.sealed)}); a.manifest.IsSigned() && is != a.manifest.Sums {
		return 0, 0, a.damaged("%s or %s is not the one that its manifest tells of: somebody exchanged it",
			specEntry, secretsEntry)
	}
	h, err := a.next(files, snapshotEntry)
	if err != nil {
		return 0, 0, err
	}
	if end := body.n + h.Size + padding(h.Size); end != a.size-TrailerSize {
		return 0, 0, a.damaged("%s does not end where the sum begins", snapshotEntry)
	}
	return body.n, h.Size, nil
}

// head reads the manifest and verifies its signature, if the format has one, against the key that the manifest names.
func (a *Archive) head(files *tar.Reader) (m Manifest, err error) {
	text, err := a.entry(files, manifestEntry, maxManifest)
	if err != nil {
		return m, err
	}
	if m, err = decodeManifest(text); err != nil {
		if errors.Is(err, errFormat) {
			return m, fmt.Errorf("backup %s: %w", a.path, err)
		}
		return m, a.damaged("%v", err)
	}
	a.manifestSum = hexSum(text)
	if err := a.checkSize(m); err != nil || !m.IsSigned() {
		return m, err
	}
	signature, err := a.entry(files, signatureEntry, maxSignature)
	if err != nil {
		return m, err
	}
	if err := m.checkSignature(text, signature); err != nil {
		return m, a.damaged("%v", err)
	}
	return m, nil
}

// checkSum compares the file's last bytes with what they must be.
func (a *Archive) checkSum() error {
	if a.size < TrailerSize || a.size%block != 0 {
		return a.damaged("it is cut off, or no backup: %d bytes are no whole blocks", a.size)
	}
	sum, err := sumOf(a.file, a.size-TrailerSize)
	if err != nil {
		return err
	}
	have := make([]byte, TrailerSize)
	if _, err := a.file.ReadAt(have, a.size-TrailerSize); err != nil {
		return err
	}
	switch {
	case bytes.Equal(have, trailer(sum)):
		a.sum = hex.EncodeToString(sum)
		return nil
	case !bytes.HasPrefix(have, header(sumEntry, int64(hex.EncodedLen(sha256.Size)+1))):
		return a.damaged("it is cut off, or no backup: it does not end with its sum")
	}
	return a.damaged("it is damaged: its bytes have the sum %x, and at its end stands another", sum)
}

// checkSize rejects a file that is larger than its manifest allows, which limits the size of downloads.
func (a *Archive) checkSize(m Manifest) error {
	packed := m.Snapshot.Size + m.Snapshot.Size/100 // what cannot be compressed grows by less
	if most := packed + maxManifest + maxSpec + maxSecrets; a.size > most {
		return a.damaged("it has %d bytes, and by %s it can have %d at most", a.size, manifestEntry, most)
	}
	return nil
}

func (a *Archive) next(files *tar.Reader, name string) (*tar.Header, error) {
	h, err := files.Next()
	switch {
	case errors.Is(err, io.EOF):
		return nil, a.damaged("it holds no %s", name)
	case err != nil:
		return nil, a.damaged("%s: %v", name, err)
	case h.Name != name || h.Typeflag != tar.TypeReg:
		return nil, a.damaged("it holds %q where %s belongs", h.Name, name)
	}
	return h, nil
}

func (a *Archive) entry(files *tar.Reader, name string, most int64) ([]byte, error) {
	h, err := a.next(files, name)
	if err != nil {
		return nil, err
	}
	if h.Size == 0 || h.Size > most {
		return nil, a.damaged("%s has %d bytes, expected 1 to %d", name, h.Size, most)
	}
	content, err := io.ReadAll(files)
	if err != nil {
		return nil, a.damaged("%s: %v", name, err)
	}
	return content, nil
}

// counted counts the bytes read. It hides Seek, so that the count is the tar reader's position.
type counted struct {
	r io.Reader
	n int64
}

func (c *counted) Read(p []byte) (int, error) {
	n, err := c.r.Read(p)
	c.n += int64(n)
	return n, err
}

// WriteSnapshot decompresses the etcd snapshot to w and verifies its checksum. If the snapshot is larger than most
// bytes, WriteSnapshot writes nothing and returns [ErrTooLarge]. The output is valid only if the error is nil.
func (a *Archive) WriteSnapshot(w io.Writer, most int64) error {
	if size := a.manifest.Snapshot.Size; size > most {
		return tooLargeError(a.path, size, most)
	}
	unpacked, err := blob.Decompress(io.NewSectionReader(a.snapshot, 0, a.snapshot.Size()))
	if err != nil {
		return a.damaged("%s: %v", snapshotEntry, err)
	}
	defer unpacked.Close()
	h := sha256.New()
	out := &failing{w: w}
	n, err := io.Copy(io.MultiWriter(out, h), io.LimitReader(unpacked, a.manifest.Snapshot.Size+1))
	if out.err != nil {
		return fmt.Errorf("write the snapshot of backup %s: %w", a.path, out.err)
	}
	if err != nil {
		return a.damaged("%s: %v", snapshotEntry, err)
	}
	if got := hex.EncodeToString(h.Sum(nil)); n != a.manifest.Snapshot.Size || got != a.manifest.Snapshot.SHA256 {
		return a.damaged("%s is not the snapshot that the manifest tells of: sha256 %s, expected %s",
			snapshotEntry, got, a.manifest.Snapshot.SHA256)
	}
	return nil
}

// failing records the writer's error, to distinguish it from damage to the archive.
type failing struct {
	w   io.Writer
	err error
}

func (f *failing) Write(p []byte) (n int, err error) {
	n, f.err = f.w.Write(p)
	return n, f.err
}

// ExtractSnapshot is like [Archive.WriteSnapshot], but atomically writes a file at path, with mode 0600.
func (a *Archive) ExtractSnapshot(path string, most int64) (err error) {
	out, err := durable.Create(path, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Discard()) }() // nothing where it was put in its place
	if err := a.WriteSnapshot(out, most); err != nil {
		return err
	}
	return out.Commit()
}

// ReadManifest returns the manifest of an archive and the checksum stored at its end, in hex. It reads only the start
// and the end of the file, through read. size is the file's size, and path is used in errors.
//
// It checks the manifest's signature (see [Manifest.SignedBy]) but not the checksum: [Open] does that. It returns a
// [*DamagedError] if the file is truncated or is not an archive.
func ReadManifest(path string, size int64, read func(offset, length int64) ([]byte, error)) (m Manifest, sum string, err error) {
	a := &Archive{path: path, size: size}
	if size < TrailerSize+2*block || size%block != 0 {
		return m, "", a.damaged("it is cut off, or no backup: %d bytes are no whole blocks", size)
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
		return m, "", a.damaged("it is cut off, or no backup: it does not end with its sum")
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
