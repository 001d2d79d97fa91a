package etcddata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/durable"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// recoveryPrefix begins the name of the directory in which a recovery works on its copy.
const recoveryPrefix = "recover-"

// Recover rewrites the machine's etcd data so that its member is the only one of the cluster. Cluster ID and member ID
// stay the same. It works on a copy, and moves the old data aside. etcd must be stopped.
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
	return replace(ctx, m, v.ID, beside, fmt.Sprintf("is that of the only member, at revision %d", v.Revision), func() error {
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
