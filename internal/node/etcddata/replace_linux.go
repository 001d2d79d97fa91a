package etcddata

import (
	"context"
	"errors"
	"path/filepath"
	"regexp"

	"github.com/slipway/slipway/distro/addons/rmtree"
	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/node/lock"
	"github.com/slipway/slipway/internal/node/machine"
)

// operationID matches the ID of a restore or a recovery. It becomes part of a path.
var operationID = regexp.MustCompile(`^[0-9A-Za-z-]+$`)

// replace replaces the member's data for the operation id. build must create the new data, marked with id, at
// data/member in the directory beside. The old data is moved aside. Data that has this id already is kept. done is the
// message of the final event. etcd must be stopped. After an interruption, call it again.
func replace(ctx context.Context, m machine.Machine, id, beside, done string, build func() error) error {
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
	if err := swapIn(m, filepath.Join(beside, "data", "member"), was.HasData); err != nil {
		return err
	}
	m.Emit(event.Event{Kind: event.Changed, Subject: "etcd data", Message: done})
	return rmtree.RemoveAll(beside)
}
