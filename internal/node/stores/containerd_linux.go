package stores

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/boltfile"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/containerd"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

func findInContainerd(ctx context.Context, m machine.Machine) (found []node.Damage, err error) {
	unpacked, err := os.ReadDir(m.Path(containerd.Snapshots))
	if err := machine.Ignore(fs.ErrNotExist, err); err != nil {
		return nil, err
	}
	for _, path := range []string{containerd.Database, containerd.SnapshotsDatabase} {
		err := boltfile.Check(m.Path(path))
		var damaged *boltfile.DamagedError
		switch {
		case errors.As(err, &damaged):
			found = append(found, node.Damage{Path: path, Why: damaged.Why})
		case errors.Is(err, fs.ErrNotExist) && len(unpacked) > 0:
			found = append(found, node.Damage{Path: path, Why: "the file is missing"})
		case errors.Is(err, boltfile.ErrInUse): // containerd ends at a damaged page, and then lets go of the file
		case err != nil && !errors.Is(err, fs.ErrNotExist):
			found = append(found, node.Damage{Path: path, Why: err.Error()})
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	return containerd.FindDamage(ctx, m)
}

// moveContainerdAside moves the whole store, because its parts refer to each other. The new containerd knows none of the
// containers, so they are ended, and their networks are released in its place.
func moveContainerdAside(ctx context.Context, m machine.Machine, _ []node.Damage) error {
	if err := pods.KillAll(ctx, m); err != nil {
		return err
	}
	if err := releaseNetworks(m); err != nil {
		return err
	}
	// A database that is missing beside the snapshots counts as damage, so a run that is cut off here is finished by the next.
	for _, path := range []string{containerd.Database, containerd.SnapshotsDatabase, containerd.Blobs, containerd.Snapshots} {
		if err := setAside(m, path, durable.Rename); err != nil {
			return err
		}
	}
	return nil
}

// releaseNetworks deletes the network namespaces of all pods, and what Slipway's pod network has noted about them.
func releaseNetworks(m machine.Machine) error {
	namespaces, err := filepath.Glob(m.Path("/run/netns/cni-*"))
	if err != nil {
		return err
	}
	for _, path := range namespaces {
		if err := machine.Ignore(unix.EINVAL, unix.Unmount(path, unix.MNT_DETACH|unix.UMOUNT_NOFOLLOW)); err != nil {
			return &fs.PathError{Op: "unmount", Path: path, Err: err}
		}
	}
	results, err := filepath.Glob(m.Path("/var/lib/cni/results/slipway-*"))
	for _, path := range slices.Concat(namespaces, results, []string{m.Path(layout.PodAddresses)}) {
		err = errors.Join(err, rmtree.RemoveAll(path))
	}
	return err
}
