package etcddata

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
)

// What etcd does to its disk with each write, as its manual measures disks: small pieces are appended to a file, each
// synced.
// https://etcd.io/docs/v3.6/op-guide/hardware/#disks
const (
	syncPiece    = 2300 // bytes
	syncMost     = 300  // pieces
	syncDuration = time.Second
	syncLeast    = 5 // of fewer nothing can be said but by how much time they took
)

// MeasureFsync returns the 99th percentile of the time to append to a file and sync it, on the disk for etcd's data. It
// takes about a second, and leaves no file behind. dataDirectory is the node's, or "".
func MeasureFsync(m machine.Machine, dataDirectory string) (time.Duration, error) {
	dir := m.Path(layout.DataSource(dataDirectory, layout.Etcd))
	for {
		if _, err := os.Stat(dir); !errors.Is(err, fs.ErrNotExist) || dir == filepath.Dir(dir) {
			break
		}
		dir = filepath.Dir(dir)
	}
	f, err := os.CreateTemp(dir, ".slipway-sync-*")
	if err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	defer f.Close()
	if err := os.Remove(f.Name()); err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	piece := make([]byte, syncPiece)
	took, err := sample(time.Now, func() error {
		if _, err := f.Write(piece); err != nil {
			return err
		}
		if err := unix.Fdatasync(int(f.Fd())); err != nil {
			return fmt.Errorf("sync: %w", err)
		}
		return nil
	})
	if err != nil {
		return 0, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	slices.Sort(took)
	return took[len(took)*99/100], nil
}

// sample takes down how long each write takes, until there are enough of them, or their time is up and there are a few.
func sample(now func() time.Time, write func() error) (took []time.Duration, err error) {
	for end := now().Add(syncDuration); len(took) < syncMost && (now().Before(end) || len(took) < syncLeast); {
		began := now()
		if err := write(); err != nil {
			return nil, err
		}
		took = append(took, now().Sub(began))
	}
	return took, nil
}
