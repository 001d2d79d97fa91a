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

// Spare is how many bytes stay free of a file system that something large is written to. etcd's data may lie there, too, and images, logs
// and all else that a control plane writes: no archive is worth a member that cannot write any more.
const Spare = 512 << 20

// Room is nil where so many bytes can be written below the path, which need not be there yet, with Spare left. The error calls them what.
// What is free is asked of free, which is Free but in tests.
func Room(path, what string, bytes int64, free func(path string) (int64, error)) error {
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
	if need := bytes + Spare; there < need {
		return fmt.Errorf("there is no room for %s in %s: %d MB are free on its file system, and %d MB are needed, of which %d stay free for etcd and all else that writes there: "+
			"delete what is not needed, or make it larger", what, path, there>>20, need>>20, int64(Spare)>>20)
	}
	return nil
}

// Free is how many bytes can be written to the file system that the path is on, without what is kept back for root: that is to be let be.
func Free(path string) (int64, error) {
	var on unix.Statfs_t
	if err := unix.Statfs(path, &on); err != nil {
		return 0, err
	}
	block := uint64(on.Bsize)
	return int64(min(on.Bavail, math.MaxInt64/block) * block), nil // file systems that know no bounds say so in large numbers
}
