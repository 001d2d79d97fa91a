// Package archive reads and writes backup archives. An archive holds all that a restore needs: an etcd snapshot, the
// cluster file, and the cluster's keys, each encrypted with age. It is a tar file, so it can be opened without Slipway:
//
//	manifest.json         what listing and retention need, and the checksums of the encrypted entries
//	signature             signature of manifest.json by the cluster's CA key
//	cluster.hcl.age       the cluster file
//	secrets.age           the CAs, the service account key pair, the encryption key of Secrets, and the whole manifest
//	snapshot.db.zst.age   the compressed etcd snapshot, including etcd's own checksum
//	sha256                checksum of all bytes before this entry
//
// An archive together with a recipient's identity gives full access to the cluster. The signature covers everything
// that is restored, through the checksums in the manifest, and can be checked without an identity.
//
// Formats 1 and 2 have cluster.hcl, snapshot.db.zst and the whole manifest in clear.
package archive

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
)

// FormatVersion is the archive format that this program writes. It also reads all earlier ones.
const FormatVersion = 3

const (
	manifestEntry  = "manifest.json"
	signatureEntry = "signature"
	specEntry      = "cluster.hcl"
	secretsEntry   = "secrets.age"
	snapshotEntry  = "snapshot.db.zst"
	sumEntry       = "sha256"

	encrypted = ".age" // ends the names of specEntry and snapshotEntry since format 3
)

// ExtractDeclaration is the end of a remedy that says how to get the cluster file out of an archive.
const ExtractDeclaration = "`tar -xOf BACKUP cluster.hcl.age | age -d -i IDENTITY`, or in formats 1 and 2 `tar -xOf BACKUP cluster.hcl`"

// block is the tar block size in bytes.
const block = 512

// TrailerSize is the number of bytes at the end of an archive that the checksum does not cover: the checksum's tar entry,
// and the two empty blocks that end a tar file.
const TrailerSize = 4 * block

// header returns the tar header of an entry. It uses the GNU format, which fits any size into one block.
func header(name string, size int64) []byte {
	var b bytes.Buffer
	err := tar.NewWriter(&b).WriteHeader(&tar.Header{Name: name, Size: size, Mode: 0o600, ModTime: time.Unix(0, 0).UTC(), Format: tar.FormatGNU})
	if err != nil {
		panic(err) // the names are those above
	}
	return b.Bytes()
}

// padding returns the number of bytes that pad size to whole blocks.
func padding(size int64) int64 { return (block - size%block) % block }

// trailer returns the last [TrailerSize] bytes of an archive with the given checksum.
func trailer(sum []byte) []byte {
	text := hex.EncodeToString(sum) + "\n"
	out := append(header(sumEntry, int64(len(text))), text...)
	return append(out, make([]byte, TrailerSize-len(out))...)
}

// sumOf returns the SHA-256 of the first size bytes of r.
func sumOf(r io.ReaderAt, size int64) ([]byte, error) {
	h := sha256.New()
	_, err := io.Copy(h, io.NewSectionReader(r, 0, size))
	return h.Sum(nil), err
}

// DamagedError is a file that is not what was written, or was never an archive.
type DamagedError struct {
	Path   string
	Reason string
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("backup %s: %s", e.Path, e.Reason)
}

// ExitCode is for exit.Code.
func (*DamagedError) ExitCode() int { return exit.Input }

// Remedy says what to do.
func (e *DamagedError) Remedy() string {
	return "take another backup: nothing of a damaged one can be relied upon"
}

// ErrTooLarge matches the error about an archive whose snapshot is larger than the reader allows.
var ErrTooLarge = errors.New("the snapshot is too large")

// tooLargeError returns an [ErrTooLarge]. size and limit are in bytes.
func tooLargeError(path string, size, limit int64) error {
	return exit.Errorf(exit.Failed, "backup %s: its snapshot unpacks to %d MiB, and etcd's quota allows for %d MiB at most",
		path, size>>20, limit>>20).WithKind(ErrTooLarge)
}

// errFormat matches the error about an archive in a format that this program does not know.
var errFormat = errors.New("unknown format")

func formatError(format int) error {
	return exit.Errorf(exit.Input, "it is in format %d, and this slipway reads formats up to %d", format, FormatVersion).
		WithRemedy("use the slipway that wrote it, or a later one").WithKind(errFormat)
}

// UnsignedError returns the refusal of the named archive or snapshot, which has no signature.
func UnsignedError(name string) error {
	return exit.New(exit.Input,
		"nothing proves who made "+name+": it bears no signature. An attacker who can write to its folder or bucket could have forged it",
		"use a signed backup; or say that you know where this one comes from, such as an earlier Slipway or your own etcdctl: `--accept unproven-backup`")
}

// RetiredKeyError returns the refusal of the named archive, which a retired key has signed.
func RetiredKeyError(name string) error {
	return exit.New(exit.Input,
		name+" is signed by a key that the cluster has retired. A thief of that key can forge a backup with any date",
		"use a backup from after the rotation. If nobody else could write to where this one lay, add `--accept retired-key`")
}
