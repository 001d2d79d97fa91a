//go:build linux

package lab

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/lab/loopdisk"
)

// loopDiskSize is what a machine sees. The file takes only the space that the machine has used.
const loopDiskSize = 20 << 30

// drive holds all that a machine writes: a folder of the host, or a loop disk.
type drive struct{ instance }

func (d drive) path() string {
	if d.hasLoopDisk() {
		return filepath.Join(d.dir(), "disk")
	}
	return d.dir()
}

func (d drive) loopDisk() loopdisk.Disk {
	return loopdisk.Disk{Image: filepath.Join(d.dir(), "disk.img"), Dir: d.path(), XFS: d.kind().xfs}
}

// cutMark exists from the start of a power cut until the disk is copied. The next command finishes a cut that was killed.
func (d drive) cutMark() string { return filepath.Join(d.dir(), "cut") }

// mount mounts the machine's loop disk, if it has one that is not mounted.
func (d drive) mount() error {
	if !d.hasLoopDisk() {
		return nil
	}
	if err := d.finishCut(); err != nil {
		return err
	}
	if mounts, err := mountsUnder(d.path()); err != nil || len(mounts) > 0 {
		return err
	}
	if err := makeFolder(d.path(), 0o755); err != nil {
		return err
	}
	if err := d.loopDisk().Mount(loopDiskSize); err != nil {
		return fmt.Errorf("mount the disk of %s: %w", d.Name, err)
	}
	return nil
}

// flush runs before a boot. No later cut may lose the installation, or what was written before a clean shutdown.
func (d drive) flush() error {
	if !d.hasLoopDisk() {
		return nil
	}
	return durable.SyncFS(d.path())
}

// cutPower switches the machine off at once. A loop disk loses all that was not synced. It is idempotent.
func (d drive) cutPower() error {
	if !d.hasLoopDisk() {
		return d.powerOff()
	}
	if err := d.finishCut(); err != nil {
		return err
	}
	pids, err := d.cgroup().processes()
	if err != nil {
		return err
	}
	if len(pids) == 0 {
		return d.powerOff()
	}
	if err := writeFile(d.cutMark(), nil, 0o644); err != nil {
		return err
	}
	// The processes are stopped, so that none sees the disk fail. They are killed after the cut: a container that ends
	// unmounts its overlay, and that would sync the disk.
	for _, pid := range pids {
		if err := sendSignal(pid, unix.SIGSTOP); err != nil {
			return fmt.Errorf("cut the power of %s: stop process %d: %w", d.Name, pid, err)
		}
	}
	return errors.Join(d.loopDisk().Cut(), d.mountRoot()) // mountRoot finishes the cut, also if this one failed
}

// finishCut ends the processes of a machine whose power was cut, and replaces its disk with a copy.
func (d drive) finishCut() error {
	if _, err := os.Stat(d.cutMark()); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, step := range []func() error{
		d.powerOff,
		d.removeRuntime,
		func() error { return unmountAll(d.root()) },
		func() error { return unmountAll(d.path()) },
		d.loopDisk().Copy,
	} {
		if err := step(); err != nil {
			return fmt.Errorf("cut the power of %s: %w", d.Name, err)
		}
	}
	return os.Remove(d.cutMark())
}
