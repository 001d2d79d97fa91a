package scratch

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// ReservedBytes is the disk space that large writes must leave free, in bytes. etcd's data, images and logs may share the file
// system.
const ReservedBytes = 512 << 20

// CheckFreeSpace returns an error unless the file system of path has room for bytes plus [ReservedBytes]. path need not exist yet. what
// names the data in the error. free measures the space: pass [FreeBytes], except in tests.
func CheckFreeSpace(path, what string, bytes int64, free func(path string) (int64, error)) error {
	at := path
	for {
		_, err := os.Stat(at)
		if err == nil {
			break
		}
		if !errors.Is(err, fs.ErrNotExist) || at == filepath.Dir(at) {
			return fmt.Errorf("see whether there is room for %s: %w", what, err)
		}
		at = filepath.Dir(at)
	}
	there, err := free(at)
	if err != nil {
		return fmt.Errorf("see whether there is room for %s: %s: %w", what, at, err)
	}
	if need := bytes + ReservedBytes; there < need {
		return fmt.Errorf("there is no room for %s in %s: %d MB are free on its file system, and %d MB are needed, of which %d stay free for etcd and all else that writes there: "+
			"delete what is not needed, or make it larger", what, path, there>>20, need>>20, int64(ReservedBytes)>>20)
	}
	return nil
}

// FreeBytes returns the available bytes on the file system of path, without the blocks that are reserved for root.
func FreeBytes(path string) (int64, error) {
	var on unix.Statfs_t
	if err := unix.Statfs(path, &on); err != nil {
		return 0, err
	}
	block := uint64(on.Bsize)
	return int64(min(on.Bavail, math.MaxInt64/block) * block), nil // file systems that know no bounds say so in large numbers
}
