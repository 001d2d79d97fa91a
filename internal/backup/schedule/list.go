package schedule

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"path"
	"slices"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
	"github.com/slipway/slipway/internal/backup/store"
)

// ArchiveInfo describes an archive file that [ListArchives] found in a store.
type ArchiveInfo struct {
	Path       string            `json:"path"`
	Name       string            `json:"name"`
	Bytes      int64             `json:"bytes"`
	ChecksumOK bool              `json:"whole"`           // the whole file was read, and its checksum is correct
	Error      string            `json:"error,omitempty"` // why the file is damaged or unreadable
	InFuture   bool              `json:"ahead,omitempty"` // dated in the future by a wrong clock
	Manifest   *archive.Manifest `json:"manifest,omitempty"`
	sum        string
}

// ListArchives lists the archives in s, sorted by [NewestFirst]. It verifies the checksums of archives in a directory. In
// an object store it does so only if whole is set, and otherwise reads just the start and end of each archive.
//
// A damaged or unreadable archive is listed with [ArchiveInfo.Error] set. An error means that the store itself failed.
func ListArchives(ctx context.Context, s store.Store, whole bool) ([]ArchiveInfo, error) {
	entries, err := s.List(ctx)
	if err != nil {
		return nil, err
	}
	var out []ArchiveInfo
	for _, e := range entries {
		if path.Ext(e.Name) != Extension {
			continue
		}
		a, err := inspect(ctx, s, e, whole || store.IsLocal(s))
		if errors.Is(err, fs.ErrNotExist) {
			continue // deleted meanwhile
		}
		var lost *url.Error // no answer, whatever was asked for
		if errors.As(err, &lost) {
			return nil, err
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		a.Error = describeDamage(err)
		out = append(out, a)
	}
	slices.SortStableFunc(out, NewestFirst)
	return out, nil
}

// describeDamage returns the text for [ArchiveInfo.Error], or "" if err is nil.
func describeDamage(err error) string {
	var damaged *archive.DamagedError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &damaged):
		return damaged.Reason
	}
	return "it cannot be read: " + err.Error()
}

// NewestFirst is a comparison function that sorts archives from newest to oldest. Archives dated in the future follow
// the others, and files without a manifest come last.
func NewestFirst(a, b ArchiveInfo) int {
	if of := cmp.Compare(a.rank(), b.rank()); of != 0 || a.Manifest == nil {
		return of
	}
	return cmp.Or(b.Manifest.Taken.Compare(a.Manifest.Taken),
		cmp.Compare(b.Manifest.Etcd.Revision, a.Manifest.Etcd.Revision))
}

// rank returns the archive's group in the sort order.
func (a ArchiveInfo) rank() int {
	switch {
	case a.Manifest == nil:
		return 2
	case a.InFuture:
		return 1
	}
	return 0
}

func inspect(ctx context.Context, s store.Store, e store.Entry, whole bool) (ArchiveInfo, error) {
	a := ArchiveInfo{Path: s.Path(e.Name), Name: e.Name, Bytes: e.Size}
	m, sum, err := archive.ReadManifest(a.Path, e.Size, func(offset, length int64) ([]byte, error) {
		r, err := s.Read(ctx, e.Name, offset, length)
		if err != nil {
			return nil, err
		}
		text, err := io.ReadAll(r)
		return text, errors.Join(err, r.Close())
	})
	if err != nil {
		return a, err
	}
	a.Manifest, a.sum, a.InFuture = &m, sum, inFuture(m.Taken, time.Now())
	if whole {
		err = verifyChecksum(ctx, s, a)
		a.ChecksumOK = err == nil
	}
	return a, err
}

// verifyChecksum reads the whole archive and compares its checksum with the one at its end.
func verifyChecksum(ctx context.Context, s store.Store, a ArchiveInfo) (err error) {
	r, err := s.Read(ctx, a.Name, 0, -1)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, r.Close()) }()
	h := sha256.New()
	if _, err := io.CopyN(h, r, a.Bytes-archive.TrailerSize); err != nil {
		return fmt.Errorf("read %s: %w", a.Path, err)
	}
	if got := fmt.Sprintf("%x", h.Sum(nil)); got != a.sum {
		return &archive.DamagedError{Path: a.Path, Reason: fmt.Sprintf("it is damaged: its bytes have the sum %s, and at its end stands another", got)}
	}
	return nil
}
