package etcddata

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
)

// copyData takes a consistent copy of the member's data. etcd may run, because it writes nothing without quorum. If the
// data changes anyway, it is copied again.
func copyData(ctx context.Context, m machine.Machine, to string, room int64) error {
	from := m.Path(layout.EtcdMember)
	before, size, err := listing(from)
	if err != nil {
		return err
	}
	disk, err := Disk(m)
	if err != nil {
		return err
	}
	if need := room*size + 64<<20; disk.Free < need {
		return fmt.Errorf("%s has %d MiB free, and %d MiB are needed beside the data: free some space there",
			layout.Etcd, disk.Free>>20, need>>20)
	}
	for range copyTries {
		if err := errors.Join(rmtree.RemoveAll(to), os.MkdirAll(filepath.Dir(to), 0o700)); err != nil {
			return err
		}
		_, copyErr := machine.Output(ctx, nil, "cp", "-a", "--reflink=auto", from, to)
		after, _, err := listing(from)
		if err != nil {
			return err
		}
		if after == before {
			return copyErr
		}
		before = after
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(time.Second):
		}
	}
	return fmt.Errorf("%s is being written to: etcd may have its quorum again", from)
}

// listing returns the names, sizes and modification times of the files below dir as one string, and their disk usage in
// bytes.
func listing(dir string) (all string, size int64, err error) {
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if !d.IsDir() && !d.Type().IsRegular() { // a copy of a link would lead to what the member itself uses
			return fmt.Errorf("%s is neither a file nor a folder: etcd's data is not copied with it", path)
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		all += fmt.Sprintln(path, info.Size(), info.ModTime().UnixNano())
		size += info.Sys().(*syscall.Stat_t).Blocks * 512
		return nil
	})
	return all, size, err
}
