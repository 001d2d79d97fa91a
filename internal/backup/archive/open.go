package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"filippo.io/age"

	"github.com/slipway/slipway/internal/base/blob"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/exit"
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
	size        int64
	sum         string // of all bytes before the tail
	close       func() error
	manifest    Manifest
	manifestSum string
	spec        []byte // encrypted while the archive is locked
	sealed      []byte
	snapshot    *io.SectionReader // as it is stored
	identities  []Identity        // that have unlocked it
}

// Open opens the archive at path, and reads the whole file to verify its checksum. It returns a [*DamagedError] if the
// file was changed or truncated. That needs no key, but reading does: see [Archive.Unlock]. The caller must close the archive.
func Open(path string) (*Archive, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil {
		err = checkKind(f, info)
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

// checkKind refuses what cannot be an archive. etcd's own files may be the only copy of some data, so they are not called
// damaged.
func checkKind(f *os.File, info fs.FileInfo) error {
	const remedy = "only `slipway backup restore` reads etcd's own files, and it returns the whole cluster to them. " +
		"To keep today's objects too, first make a backup, and undelete them from it afterwards"
	switch {
	case info.IsDir():
		return exit.New(exit.Input, f.Name()+" is a folder, and no backup", "name a file in it. If it is etcd's data: "+remedy)
	case !info.Mode().IsRegular():
		return fmt.Errorf("backup %s is no regular file", f.Name())
	case IsDatabase(f):
		return exit.New(exit.Input, f.Name()+" is a database of etcd, and no backup", remedy)
	}
	return nil
}

// IsDatabase reports whether f is a bbolt database, by the magic number behind the header of the first page.
// https://github.com/etcd-io/bbolt/blob/v1.4.3/internal/common/types.go
func IsDatabase(f io.ReaderAt) bool {
	mark := make([]byte, 4)
	_, err := f.ReadAt(mark, 16)
	return err == nil && bytes.Equal(mark, []byte{0xED, 0xDA, 0x0C, 0xED})
}

// Close releases the file.
func (a *Archive) Close() error { return a.close() }

// Path returns the path that the archive was opened with.
func (a *Archive) Path() string { return a.path }

// Manifest returns the archive's manifest.
func (a *Archive) Manifest() Manifest { return a.manifest }

// ClusterFile returns a copy of the cluster file in the archive, in HCL. It is nil if the archive is locked.
func (a *Archive) ClusterFile() []byte {
	if a.IsLocked() {
		return nil
	}
	return bytes.Clone(a.spec)
}

// Sum returns the SHA-256 checksum of the file without its trailer, in hex.
func (a *Archive) Sum() string { return a.sum }

// Size returns the size of the file in bytes.
func (a *Archive) Size() int64 { return a.size }

func (a *Archive) damaged(format string, args ...any) error {
	return &DamagedError{Path: a.path, Reason: sanitize.Line(fmt.Sprintf(format, args...))} // which may quote the file
}

func read(path string, file io.ReaderAt, size int64) (_ *Archive, err error) {
	a := &Archive{path: path, size: size}
	a.sum, err = a.readTrailer(func(offset, length int64) ([]byte, error) {
		return io.ReadAll(io.NewSectionReader(file, offset, length))
	})
	if err != nil {
		return nil, err
	}
	offset, length, err := a.scan(io.NewSectionReader(file, 0, size))
	if err != nil {
		return nil, err
	}
	a.snapshot = io.NewSectionReader(file, offset, length)
	return a, nil
}

// Scan checks what [Open] checks while it reads the archive once from r. sum is the result of [ReadManifest]. It returns
// the manifest and the cluster file, if they are in clear or one of the identities opens them.
func Scan(path string, size int64, sum string, r io.Reader, identities ...Identity) (m Manifest, clusterFile []byte, err error) {
	a := &Archive{path: path, size: size, sum: sum}
	if _, _, err := a.scan(r); err != nil {
		return m, nil, err
	}
	if a.IsLocked() {
		if _, err := a.Unlock(identities...); err != nil && !errors.Is(err, ErrLocked) {
			return m, nil, err
		}
	}
	return a.manifest, a.ClusterFile(), nil
}

// scan reads and checks all before the trailer, and returns where the snapshot lies in the file.
func (a *Archive) scan(r io.Reader) (offset, length int64, err error) {
	read := newDigest()
	body := io.TeeReader(io.LimitReader(r, a.size-TrailerSize), read)
	offset, length, unfit := a.entries(tar.NewReader(body), read)
	if _, err := io.CopyN(io.Discard, body, a.size-TrailerSize-read.size); err != nil {
		return 0, 0, fmt.Errorf("read %s: %w", a.path, err)
	}
	if read.String() != a.sum {
		return 0, 0, a.damaged("it is damaged: its bytes have the sum %s, and at its end stands another", read)
	}
	return offset, length, unfit
}

// entries implements [Archive.scan] but for the file's checksum. read has what files has consumed.
func (a *Archive) entries(files *tar.Reader, read *digest) (offset, length int64, err error) {
	if a.manifest, err = a.head(files); err != nil {
		return 0, 0, err
	}
	suffix := ""
	if a.manifest.IsEncrypted() {
		suffix = encrypted
	}
	if a.spec, err = a.entry(files, specEntry+suffix, maxSpec); err != nil {
		return 0, 0, err
	}
	if a.sealed, err = a.entry(files, secretsEntry, maxSecrets); err != nil {
		return 0, 0, err
	}
	h, err := a.next(files, snapshotEntry+suffix)
	if err != nil {
		return 0, 0, err
	}
	offset = read.size
	if end := offset + h.Size + padding(h.Size); end != a.size-TrailerSize {
		return 0, 0, a.damaged("%s does not end where the sum begins", h.Name)
	}
	sums := Sums{Spec: hexSum(a.spec), Secrets: hexSum(a.sealed)}
	if a.manifest.IsEncrypted() {
		snapshot := newDigest()
		if _, err := io.Copy(snapshot, files); err != nil {
			return 0, 0, fmt.Errorf("read %s: %w", a.path, err)
		}
		sums = Sums{EncryptedSpec: sums.Spec, Secrets: sums.Secrets, Snapshot: snapshot.String()}
	}
	if a.manifest.IsSigned() && sums != a.manifest.Sums {
		return 0, 0, a.damaged("an entry is not the one that its manifest tells of: somebody exchanged it")
	}
	return offset, h.Size, nil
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

// readTrailer returns the checksum at the end of the file, in hex. read is as for [ReadManifest].
func (a *Archive) readTrailer(read func(offset, length int64) ([]byte, error)) (string, error) {
	if a.size < TrailerSize || a.size%block != 0 {
		return "", a.damaged("it is cut off, or no backup: %d bytes are no whole blocks", a.size)
	}
	end, err := read(a.size-TrailerSize, TrailerSize)
	if err != nil {
		return "", err
	}
	sum := make([]byte, sha256.Size)
	if len(end) == TrailerSize {
		_, err = hex.Decode(sum, end[block:block+2*sha256.Size])
	}
	if err != nil || !bytes.Equal(end, trailer(sum)) {
		return "", a.damaged("it is cut off, or no backup: it does not end with its sum")
	}
	return hex.EncodeToString(sum), nil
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

// WriteSnapshot decrypts and decompresses the etcd snapshot to w and verifies its checksum. If the snapshot is larger than most
// bytes, WriteSnapshot writes nothing and returns [ErrTooLarge]. The output is valid only if the error is nil.
func (a *Archive) WriteSnapshot(w io.Writer, most int64) error {
	return a.writeSnapshot(w, io.Discard, most)
}

// CheckSnapshot is like [Archive.WriteSnapshot], but writes the snapshot as [Archive.PackedSnapshot] returns it.
func (a *Archive) CheckSnapshot(packed io.Writer, most int64) error {
	return a.writeSnapshot(io.Discard, packed, most)
}

// PackedSnapshot returns the decrypted snapshot, still packed with zstd. It does not check it.
func (a *Archive) PackedSnapshot() (io.Reader, error) {
	stored := io.NewSectionReader(a.snapshot, 0, a.snapshot.Size())
	switch {
	case a.IsLocked():
		return nil, LockedError(a.path, a.manifest, "no key was found")
	case !a.manifest.IsEncrypted():
		return stored, nil
	}
	packed, err := age.Decrypt(stored, a.identities...)
	if err != nil {
		return nil, a.damaged("decrypt %s: %v", snapshotEntry+encrypted, err)
	}
	return packed, nil
}

func (a *Archive) writeSnapshot(w, packedCopy io.Writer, most int64) error {
	if size := a.manifest.Snapshot.Size; size > most {
		return tooLargeError(a.path, size, most)
	}
	packed, err := a.PackedSnapshot()
	if err != nil {
		return err
	}
	unpacked, err := blob.Decompress(io.TeeReader(packed, packedCopy))
	if err != nil {
		return a.damaged("%s: %v", snapshotEntry, err)
	}
	defer unpacked.Close()
	h := newDigest()
	out := &failing{w: w}
	n, err := io.Copy(io.MultiWriter(out, h), io.LimitReader(unpacked, a.manifest.Snapshot.Size+1))
	if out.err != nil {
		return fmt.Errorf("write the snapshot of backup %s: %w", a.path, out.err)
	}
	if err != nil {
		return a.damaged("%s: %v", snapshotEntry, err)
	}
	if got := h.String(); n != a.manifest.Snapshot.Size || got != a.manifest.Snapshot.SHA256 {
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
	if sum, err = a.readTrailer(read); err != nil {
		return m, "", err
	}
	if size < TrailerSize+2*block {
		return m, "", a.damaged("it holds no %s", manifestEntry)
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
	return m, sum, nil
}
