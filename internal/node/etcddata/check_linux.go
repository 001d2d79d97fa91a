package etcddata

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/slipway/slipway/internal/base/layout"
	"github.com/slipway/slipway/internal/base/scratch"
	"github.com/slipway/slipway/internal/client/etcd"
	"github.com/slipway/slipway/internal/node"
	"github.com/slipway/slipway/internal/node/machine"
)

// trialPrefix is the name prefix of the directories that hold temporary copies of the data. A new copy deletes leftover
// ones.
const trialPrefix = "copy-"

// Check starts a temporary etcd from a copy of the machine's data, and reports whether that works and how recent the
// data is. The data itself is not changed. The error is only that of ctx: other failures are in the result.
func Check(ctx context.Context, m machine.Machine) (s node.EtcdCheck, err error) {
	if !HasLog(m) {
		return s, nil
	}
	s.HasData = true
	err = withTrial(ctx, m, 1, func(t *trial) error {
		s.Last = t.last
		is, err := t.client.Status(ctx)
		if err != nil {
			return err
		}
		s.Revision = is.Revision
		s.Written, err = t.client.LastWrite(ctx)
		return err
	}, func(t string) { s.Revision, _ = etcd.ReadRevision(t) }) // it is broken, and this may be, too
	if broken := new(brokenError); errors.As(err, &broken) {
		s.Broken = broken.why
	} else if err != nil && ctx.Err() == nil {
		s.Untried = err.Error()
	}
	return s, ctx.Err()
}

// Snapshot writes a snapshot of the member's data into to. It starts a temporary etcd from a copy of the data, so it
// needs neither quorum nor a running member.
func Snapshot(ctx context.Context, m machine.Machine, to io.Writer) error {
	return withTrial(ctx, m, 3, func(t *trial) error {
		path := filepath.Join(t.dir, "snapshot.db")
		if _, err := t.client.SnapshotVerified(ctx, path); err != nil {
			return err
		}
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		_, err = io.Copy(to, f)
		return errors.Join(err, f.Close())
	}, nil)
}

// withTrial starts etcd from a copy of the data and calls use. If etcd does not start, it calls broken, unless that is
// nil, with the path of the copied database. The disk must have room times the size of the data free.
func withTrial(
	ctx context.Context, m machine.Machine, room int64, use func(*trial) error, broken func(database string),
) error {
	return asOwner(m, func() error {
		dir, err := scratch.New(m.Path(layout.Etcd), trialPrefix)
		if err != nil {
			return err
		}
		t, err := startTrial(ctx, m, dir.Path(""), "copy", room)
		if err == nil {
			err = errors.Join(use(t), t.kill())
		} else if broken != nil {
			broken((&trial{dir: dir.Path("")}).database())
		}
		return errors.Join(err, dir.Remove())
	})
}
