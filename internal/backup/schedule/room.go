package schedule

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/backup/store"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/node"
)

// spareInodes is how many inodes a backup needs above the kubelet's threshold, with a margin.
const spareInodes = 100

// disk is a file system.
type disk struct {
	size, free         int64 // bytes
	inodes, freeInodes int64 // 0 if it has no fixed number
}

// isLike reports whether d and other share their space. Device numbers would not tell: subvolumes and overlays have
// their own.
func (d disk) isLike(other disk) bool { return d.size == other.size }

// disk returns the file system of path, which need not exist yet.
func (m *Runner) disk(path string) (d disk, err error) {
	for {
		if _, err = os.Stat(path); !errors.Is(err, fs.ErrNotExist) || path == filepath.Dir(path) {
			break
		}
		path = filepath.Dir(path)
	}
	var stat unix.Statfs_t
	if err := unix.Statfs(path, &stat); err != nil {
		return d, fmt.Errorf("%s: %w", path, err)
	}
	d = disk{size: int64(stat.Blocks) * int64(stat.Bsize), inodes: int64(stat.Files), freeInodes: int64(stat.Ffree)} //nolint:unconvert // macOS has another type
	d.free, err = m.Free(path)
	return d, err
}

// noRoomError says that a write would bring a file system too close to its end, or to the kubelet's eviction threshold.
type noRoomError struct {
	what, path       string
	free, need, keep int64 // bytes; need includes keep
}

func (e *noRoomError) Error() string {
	return fmt.Sprintf("there is no room for %s in %s: %d MB are free on its file system, and %d MB are needed, of which %d stay free "+
		"for etcd, and so that the kubelet evicts no pods: delete what is not needed, or make it larger",
		e.what, e.path, e.free>>20, e.need>>20, e.keep>>20)
}

// room checks that bytes can be written at path, and that [scratch.ReservedBytes] then remain above the kubelet's
// thresholds for that file system. what names the data in the error, which is a [*noRoomError] if bytes are lacking.
func (m *Runner) room(path, what string, bytes int64) error {
	d, err := m.disk(path)
	if err != nil {
		return fmt.Errorf("see whether there is room for %s: %w", what, err)
	}
	var keepBytes, keepInodes int64
	for dir, threshold := range m.Settings.Eviction {
		if watched, err := m.disk(dir); err != nil || watched.isLike(d) {
			keepBytes, keepInodes = max(keepBytes, threshold.Bytes.Of(d.size)), max(keepInodes, threshold.Inodes.Of(d.inodes))
		}
	}
	if keepBytes += scratch.ReservedBytes; d.free < bytes+keepBytes {
		return &noRoomError{what: what, path: path, free: d.free, need: bytes + keepBytes, keep: keepBytes}
	}
	if d.inodes > 0 && keepInodes > 0 && d.freeInodes < keepInodes+spareInodes {
		return fmt.Errorf("there is no room for %s in %s: its file system has %d free inodes, and the kubelet evicts pods below %d: "+
			"delete files that are not needed", what, path, d.freeInodes, keepInodes)
	}
	return nil
}

// makeRoom is like [Runner.room], but first deletes old archives if that helps, and adds them to t.
func (m *Runner) makeRoom(ctx context.Context, t *Run, h History, path, what string, bytes int64) error {
	return m.deleteForRoom(ctx, t, path, what, bytes, func() []ArchiveInfo { return m.expendable(ctx, h) })
}

// deleteForRoom implements [Runner.makeRoom]. It deletes from the start of the list that expendable returns. If the
// whole list would not make enough room, it deletes only what it takes to stay clear of the threshold.
func (m *Runner) deleteForRoom(ctx context.Context, t *Run, path, what string, bytes int64, expendable func() []ArchiveInfo) error {
	err := m.room(path, what, bytes)
	lack, isFull := errors.AsType[*noRoomError](err)
	if !isFull || !m.sharesDisk(path, m.Settings.Directory) {
		return err
	}
	old, gain, goal := expendable(), int64(0), bytes
	for _, a := range old {
		gain += a.Bytes
	}
	if lack.free+gain < lack.need {
		goal = 0
	}
	for _, a := range old {
		if _, isFull := errors.AsType[*noRoomError](m.room(path, what, goal)); !isFull {
			break
		}
		if store.Dir(m.Settings.Directory).Delete(ctx, a.Name) == nil { // otherwise the next one may do
			t.Deleted = append(t.Deleted, a.Path)
		}
	}
	return m.room(path, what, bytes)
}

func (m *Runner) sharesDisk(path, other string) bool {
	a, errA := m.disk(path)
	b, errB := m.disk(other)
	return errA == nil && errB == nil && a.isLike(b)
}

// expendable returns the archives in the machine's directory that may be deleted before their time, oldest first. There
// are none if it cannot tell.
func (m *Runner) expendable(ctx context.Context, h History) []ArchiveInfo {
	if _, err := os.Lstat(node.BallastFile); err == nil { // a drill has filled the disk, and frees it again
		return nil
	}
	policy, err := m.retention(ctx, h, m.lastScheduled(), 1) // a newer archive may have a flaw
	if err != nil {
		return nil
	}
	return policy.expendable(ctx, store.Dir(m.Settings.Directory))
}

// expendable returns the archives that [Prune] would delete in the directory s, oldest first.
func (how Retention) expendable(ctx context.Context, s store.Store) []ArchiveInfo {
	if how.SkipReason != "" {
		return nil
	}
	all, err := ListArchives(ctx, s, true)
	if err != nil {
		return nil
	}
	_, old := how.sort(all)
	slices.SortStableFunc(old, func(a, b ArchiveInfo) int { return NewestFirst(b, a) })
	return old
}
