package clean

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
	"github.com/slipway/slipway/internal/node/resource"
)

// removeCgroups removes the pods' cgroups, deepest first. The dead stay in them for a moment.
func removeCgroups(ctx context.Context, m machine.Machine) error {
	for _, root := range pods.Cgroups(m) {
		if filepath.Base(root) == "kubepods.slice" { // systemd's own, with the systemd driver
			if _, err := machine.Output(ctx, nil, "systemctl", "stop", "kubepods.slice"); err != nil {
				return err
			}
		}
	}
	for try := 0; ; try++ {
		var errs []error
		for _, root := range pods.Cgroups(m) {
			var dirs []string
			err := filepath.WalkDir(root, func(path string, e fs.DirEntry, err error) error {
				if err == nil && e.IsDir() {
					dirs = append(dirs, path)
				}
				return machine.Ignore(fs.ErrNotExist, err)
			})
			errs = append(errs, err)
			for _, dir := range slices.Backward(dirs) {
				errs = append(errs, machine.Ignore(fs.ErrNotExist, unix.Rmdir(dir)))
			}
		}
		if err := errors.Join(errs...); err == nil || try == 40 {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(50 * time.Millisecond):
		}
	}
}

// podMounts returns the mount points of pods and containers, in the order in which they were mounted. What is mounted
// at one of their directories itself is the owner's disk.
func podMounts(p *resource.Pass) ([]string, error) {
	// The kernel lists mount points without links.
	resolve := func(path string) string { return machine.Resolve(p.Path(path)) }
	prefixes := []string{
		resolve("/run/netns") + "/cni-", resolve(layout.Kubelet+"/pods") + "/", resolve(layout.Kubelet+"/plugins") + "/",
	}
	for _, place := range []string{layout.Kubelet, layout.Containerd, "/run/containerd"} {
		// A link may lead to a directory in which the owner has mounts of their own.
		if _, noLink := os.Readlink(p.Path(place)); noLink != nil || sharedBecause(p, place) == "" {
			prefixes = append(prefixes, resolve(place)+"/")
		}
	}
	kept := keptDirs(p)
	all, err := machine.MountPoints()
	return slices.DeleteFunc(all, func(point string) bool {
		return holdsAny(point, kept) ||
			!slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(point, prefix) })
	}), err
}

// unmountAll unmounts until nothing is left: mounts may be stacked. What is busy is detached and
// goes when its last user does.
func unmountAll(p *resource.Pass) error {
	for try := 0; ; try++ {
		mounts, err := podMounts(p)
		if err != nil || len(mounts) == 0 {
			return err
		}
		var errs []error
		for _, mount := range slices.Backward(mounts) {
			err := unix.Unmount(mount, unix.UMOUNT_NOFOLLOW)
			if errors.Is(err, unix.EBUSY) {
				err = unix.Unmount(mount, unix.UMOUNT_NOFOLLOW|unix.MNT_DETACH)
			}
			if err != nil && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.ENOENT) { // gone with another
				errs = append(errs, fmt.Errorf("unmount %s: %w", mount, err))
			}
		}
		if try == 5 {
			return errors.Join(append(errs, fmt.Errorf("%d mounts are left, such as %s", len(mounts), mounts[len(mounts)-1]))...)
		}
	}
}
