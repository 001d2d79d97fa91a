package etcddata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/files"
	"github.com/slipway/slipway/internal/node/inventory"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
	"github.com/slipway/slipway/internal/node/pods"
)

const (
	// originFile names the file inside the data that says which restore or recovery made it. etcd ignores the file.
	originFile = "slipway-restore.json"
	// bootstrapTokenKeys begins the keys of the Secrets with join tokens.
	bootstrapTokenKeys = "/registry/secrets/kube-system/bootstrap-token-"
)

// dropJoinTokens deletes the join tokens from the new data of a restore or a recovery. They may have been deleted since
// that data was written, and no machine may join before the operation has ended.
func dropJoinTokens(member string) error {
	if err := etcd.DropKeys(filepath.Join(member, "snap", "db"), bootstrapTokenKeys); err != nil {
		return fmt.Errorf("delete the join tokens from the new data: %w", err)
	}
	return nil
}

// findEtcdutl returns the path of the installed etcdutl.
func findEtcdutl(m machine.Machine) string { return m.Path(layout.FindPrograms(m.Root), "etcdutl") }

// recoveryPrefix begins the name of the directory in which a recovery works on its copy.
const recoveryPrefix = "recover-"

// Recover rewrites the machine's etcd data so that its member is the only one of the cluster. Cluster ID and member ID
// stay the same. It works on a copy, and moves the old data aside. etcd must be stopped. The new data has no join
// tokens.
//
// It locks the machine. Data that the same recovery has made already is kept, because it may have served requests.
// After an interruption, call it again.
func Recover(ctx context.Context, m machine.Machine, v node.EtcdRecoverRequest) error {
	if v.Abandon {
		return deleteRecoveryCopies(ctx, m)
	}
	if !operationID.MatchString(v.ID) {
		return fmt.Errorf("etcd-recover: %q is no name of a recovery", v.ID)
	}
	beside := m.Path(layout.Etcd, recoveryPrefix+v.ID)
	return replace(ctx, m, v.ID, v.Member, beside, fmt.Sprintf("is that of the only member, at revision %d", v.Revision), func() error {
		// The mark is written last: with it the copy is whole, and the data that it was made of may be moved aside
		// already.
		id, err := readOrigin(filepath.Join(beside, "data", "member"))
		if err != nil || id == v.ID {
			return err
		}
		return asOwner(m, func() error { return buildSingleMember(ctx, m, v, beside) })
	})
}

func deleteRecoveryCopies(ctx context.Context, m machine.Machine) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	copies, err := filepath.Glob(m.Path(layout.Etcd, recoveryPrefix+"*"))
	for _, path := range copies {
		err = errors.Join(err, rmtree.RemoveAll(path))
	}
	return err
}

// buildSingleMember builds the recovered data in the directory beside, and marks it with the recovery's ID.
func buildSingleMember(ctx context.Context, m machine.Machine, v node.EtcdRecoverRequest, beside string) error {
	if err := errors.Join(rmtree.RemoveAll(beside), os.MkdirAll(beside, 0o700)); err != nil { // of a run that was cut off
		return err
	}
	m.Emit(event.Event{
		Kind: event.Progress, Subject: "etcd data", Message: "copying it, and starting etcd from the copy alone",
	})
	t, err := startTrial(ctx, m, beside, v.Member, 1)
	if err != nil {
		return err
	}
	if err := t.stop(); err != nil {
		return err
	}
	if found, err := filepath.Glob(filepath.Join(t.member(), "snap", "*.snap")); err != nil || len(found) == 0 {
		return errors.Join(fmt.Errorf("etcd kept no snapshot in %s: a member that joins later would get another revision", t.member()), err)
	}
	if err := etcd.BumpRevision(t.database(), v.Revision); err != nil {
		return err
	}
	if err := dropJoinTokens(t.member()); err != nil {
		return err
	}
	return writeOrigin(t.member(), v.ID)
}

// writeOrigin syncs the data to disk, and then records in it the ID of the operation that made it.
func writeOrigin(member, id string) error {
	if err := durable.SyncFS(member); err != nil {
		return fmt.Errorf("write %s to its disk: %w", member, err)
	}
	text, err := json.Marshal(originRecord{id})
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(member, originFile), text, 0o600)
}

// originRecord is the content of the file [originFile].
type originRecord struct {
	ID string `json:"id"`
}

// Origin reports whether the machine has etcd data, whether etcd runs, and which restore or recovery made the data.
func Origin(m machine.Machine) (node.EtcdOrigin, error) {
	var out node.EtcdOrigin
	running, err := pods.ProcessesByName(m, []string{"etcd"})
	if err != nil {
		return out, err
	}
	out.Running = len(running) > 0
	if _, err := os.Stat(m.Path(layout.EtcdMember)); err != nil {
		return out, machine.Ignore(fs.ErrNotExist, err)
	}
	out.HasData = true
	out.ID, err = readOrigin(m.Path(layout.EtcdMember))
	return out, err
}

// readOrigin returns the ID of the restore or recovery that made the data in member, or "" if there is none.
func readOrigin(member string) (id string, err error) {
	text, err := os.ReadFile(filepath.Join(member, originFile))
	if err != nil {
		return "", machine.Ignore(fs.ErrNotExist, err)
	}
	var was originRecord
	if err := json.Unmarshal(text, &was); err != nil {
		return "", fmt.Errorf("%s is damaged: %w", filepath.Join(member, originFile), err)
	}
	return was.ID, nil
}

// operationID matches the ID of a restore or a recovery. It becomes part of a path.
var operationID = regexp.MustCompile(`^[0-9A-Za-z-]+$`)

// replace replaces the named member's data for the operation id. build must create the new data, marked with id, at
// data/member in the directory beside. The old data is moved aside. Data that has this id already is kept. done is the
// message of the final event. etcd must be stopped. After an interruption, call it again.
func replace(ctx context.Context, m machine.Machine, id, name, beside, done string, build func() error) error {
	release, err := lock.Acquire(ctx, m)
	if err != nil {
		return err
	}
	defer release()
	was, err := Origin(m)
	if err != nil {
		return err
	}
	switch {
	case was.ID == id:
		return rmtree.RemoveAll(beside)
	case was.Running:
		return errors.New("etcd runs: its data cannot be exchanged under it")
	}
	if err := build(); err != nil {
		return err
	}
	if err := swapIn(m, name, filepath.Join(beside, "data", "member"), was.HasData); err != nil {
		return err
	}
	m.Emit(event.Event{Kind: event.Changed, Subject: "etcd data", Message: done})
	return rmtree.RemoveAll(beside)
}

// AsidePrefix is the name prefix of the directories inside [layout.Etcd] that hold data which was moved aside on the
// same disk.
const AsidePrefix = "removed-"

// MoveAside moves the member's data to [layout.Removed], or to a directory in [layout.Etcd] if that is on another disk.
// If purge is set, it deletes the data instead. Missing data is not an error.
func MoveAside(m machine.Machine, owner node.Owner, purge bool) error {
	if err := DeletePrepared(m); err != nil {
		return err
	}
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
		to = lastingPath(m, AsidePrefix+now)
	}
	var flags []string
	if !node.IsCopyID(owner.Cluster) { // on clean machines, a restore makes a copy unless it is told otherwise
		flags = append(flags, "--accept replace-original")
	}
	if m.Exists(layout.LocalState) {
		flags = append(flags, "--here")
	}
	m.Emit(event.Event{Kind: event.Warning, Subject: "etcd data", Message: node.DescribeEtcdAside(owner.Node, to, flags...)})
	return nil
}

// lastingPath returns where the entry name of [layout.Etcd] is once the bind mount from the data directory is gone.
func lastingPath(m machine.Machine, name string) string {
	if inv, err := inventory.Read(m); err == nil {
		if e := inv.Entry(node.KindMount.ID(layout.Etcd)); e != nil && m.Exists(filepath.Join(e.Source, name)) {
			return m.Path(e.Source, name)
		}
	}
	return m.Path(layout.Etcd, name)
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
func swapIn(m machine.Machine, name, data string, there bool) error {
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
		m.Emit(event.Event{Kind: event.Changed, Subject: "etcd data", Message: "what was there was " + node.DescribeEtcdAside(name, aside)})
	}
	return durable.Rename(data, place)
}
