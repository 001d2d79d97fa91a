package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/etcddata"
	"github.com/slipway/slipway/internal/node/machine"
)

// FillDisk fills the file system of etcd's data with one file. It first arranges for the file to be deleted after f.For, or
// at the next boot.
func FillDisk(ctx context.Context, m machine.Machine, f node.FillRequest) error {
	if err := FreeDisk(ctx, m); err != nil {
		return err
	}
	if err := scheduleFree(ctx, m, f.For); err != nil {
		return fmt.Errorf("see to it that the disk is emptied again: %w", err)
	}
	return errors.Join(fill(m), durable.SyncDir(m.Path(layout.Etcd)))
}

// fillSlack is left to be filled by writing: file systems need some room for what they know of a large file.
const fillSlack = 4 << 20

// fill takes all space that there is, at once where the file system can do that.
func fill(m machine.Machine) (err error) {
	disk, err := etcddata.Disk(m)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(m.Path(node.BallastFile), os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	at := disk.Free - fillSlack
	if at <= 0 || unix.Fallocate(int(out.Fd()), 0, 0, at) != nil {
		at = 0
	}
	for _, piece := range []int{1 << 20, 4 << 10} { // the last bit is smaller than the first piece
		for zeros := make([]byte, piece); ; at += int64(piece) {
			_, err := out.WriteAt(zeros, at)
			if err == nil {
				err = out.Sync()
			}
			if errors.Is(err, syscall.ENOSPC) {
				break
			}
			if err != nil {
				return fmt.Errorf("fill %s: %w", m.Path(node.BallastFile), err)
			}
		}
	}
	return nil
}
