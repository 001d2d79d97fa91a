// Package archivetest helps tests to make backup archives.
package archivetest

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"slices"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/base/pipe"
)

// Snapshot returns an [archive.Contents.Snapshot] that writes db and its checksum.
func Snapshot(db []byte) func(io.Writer, *archive.Manifest) error {
	sum := sha256.Sum256(db)
	snapshot := slices.Concat(db, sum[:])
	return func(w io.Writer, m *archive.Manifest) error {
		m.Snapshot = archive.Snapshot{Size: int64(len(snapshot)), SHA256: fmt.Sprintf("%x", sha256.Sum256(snapshot))}
		return pipe.Compress(w, pipe.Copier(bytes.NewReader(snapshot)))
	}
}
