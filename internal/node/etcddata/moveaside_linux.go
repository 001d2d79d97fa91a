package etcddata

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/machine"
)

// AsidePrefix is the name prefix of the directories inside [layout.Etcd] that hold data which was moved aside on the
// same disk.
const AsidePrefix = "removed-"

// MoveAside moves the member's data to [layout.Removed], or to a directory in [layout.Etcd] if that is on another disk.
// If purge is set, it deletes the data instead. Missing data is not an error.
func MoveAside(m machine.Machine, purge bool) error {
	if purge {
		return purgeMember(m)
	}
	member := m.Path(layout.EtcdMember)
	if _, err := os.Lstat(member); err != nil {
		return machine.Ignore(os.ErrNotExist, err)
	}
	now := time.Now().UTC().Format("20060102T150405Z")
	aside := m.Path(layout.Removed, now, "etcd")
	if err := durable.MkdirAll(aside, 0o700); err != nil {
		return err
	}
	to := aside + "/member"
	if err := durable.Rename(member, to); err != nil {
		if err := errors.Join(os.Remove(aside), os.Remove(m.Path(layout.Removed, now))); err != nil {
			return err
		}
		_ = os.Remove(m.Path(layout.Removed)) // unless something else is in it
		to = m.Path(layout.Etcd, AsidePrefix+now)
		if err := durable.Rename(member, to); err != nil {
			return err
		}
	}
	m.Emit(event.Event{
		Kind: event.Warning, Subject: "etcd data",
		Message: "moved to " + to + ": delete it when the cluster is not wanted any more",
	})
	return nil
}

// MoveMemberAside renames the data directory of a removed etcd member within its disk, and returns the new path. It
// returns "" if there is no data. The caller must hold the machine's lock and must have stopped etcd.
func MoveMemberAside(_ context.Context, m machine.Machine) (string, error) {
	if _, err := os.Stat(m.Path(layout.EtcdMember)); err != nil {
		return "", machine.Ignore(os.ErrNotExist, err)
	}
	to := m.Path(layout.Etcd, AsidePrefix+time.Now().UTC().Format("20060102T150405Z"))
	return to, durable.Rename(m.Path(layout.EtcdMember), to)
}

// ChownAsideToRoot makes root the owner of all etcd data that was moved aside. The etcd user is about to be deleted,
// and another user may get its ID.
func ChownAsideToRoot(m machine.Machine) error {
	found, err := listAside(m)
	for _, path := range found {
		aside := node.DataDir{Path: path, User: os.Getuid(), Group: os.Getgid()}
		err = errors.Join(err, files.ChownTree(machine.Machine{}, &aside)) // the path is whole
	}
	return err
}

// listAside returns the directories of all etcd data that was moved aside, including that of former clusters.
func listAside(m machine.Machine) ([]string, error) {
	sameDisk, err := filepath.Glob(m.Path(layout.Etcd, AsidePrefix+"*"))
	if err != nil {
		return nil, err
	}
	others, err := filepath.Glob(m.Path(layout.Removed, "*", "etcd"))
	return append(sameDisk, others...), err
}

// purgeMember deletes the member's data. It only warns of older copies, because they may be those of another cluster.
func purgeMember(m machine.Machine) error {
	kept, err := listAside(m)
	for _, path := range kept {
		m.Emit(event.Event{
			Kind: event.Warning, Subject: "etcd data", Message: "an older copy stays in " + path + ": delete it if nobody needs it",
		})
	}
	return errors.Join(err, rmtree.RemoveAll(m.Path(layout.EtcdMember)))
}

// swapIn moves the member's data aside if it is there, and renames data into its place.
func swapIn(m machine.Machine, data string, there bool) error {
	place := m.Path(layout.EtcdMember)
	if there {
		// Within the same disk, and by the name under which destroy, too, leaves data that cannot be made again.
		aside := m.Path(layout.Etcd, AsidePrefix+time.Now().UTC().Format("20060102T150405.000Z"))
		if err := os.Mkdir(aside, 0o700); err != nil {
			return err
		}
		if err := durable.SyncDir(filepath.Dir(aside)); err != nil {
			return err
		}
		if err := durable.Rename(place, filepath.Join(aside, "member")); err != nil {
			return err
		}
		m.Emit(event.Event{Kind: event.Changed, Subject: "etcd data", Message: "what was there was moved to " + aside})
	}
	return durable.Rename(data, place)
}
