package snapshots

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"github.com/slipway/slipway/bootstrap/etcd/quorum"
	"github.com/slipway/slipway/bootstrap/fleet"
	"github.com/slipway/slipway/internal/base/event"
)

// The changes before which a snapshot is taken automatically. The value becomes part of the file name, and is the
// snapshot's kind for [Prune].
const (
	BeforeMembers  = "members" // apply adds or removes members
	BeforeRemove   = "remove"  // slipway etcd remove
	BeforeSpace    = "space"   // slipway etcd alarm recover
	BeforeDefrag   = "defrag"
	BeforeRestore  = "restore"  // a restore replaces the data of a running cluster
	BeforeRecover  = "recover"  // slipway etcd recover
	BeforeStop     = "stop"     // slipway stop, in a cluster without a backup block
	BeforeUndelete = "undelete" // an undelete overwrites objects
)

// Error reports that the snapshot before a risky change failed, although etcd has a quorum. Nothing was
// changed.
type Error struct {
	Dir  string // where the snapshot was to be saved
	Err  error
	Skip string // end of the remedy that says how to skip the snapshot; "" if it is required
}

func (e *Error) Error() string {
	return fmt.Sprintf("no snapshot of etcd could be taken first, and nothing was changed: %v", e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// Remedy returns what the user should do next.
func (e *Error) Remedy() string {
	return "slipway etcd snapshot shows what it fails for; in " + e.Dir + " it needs twice the room of the database" + e.Skip
}

// TakeBefore saves a snapshot of etcd in the state directory before a risky change, and returns its path. before
// names the change, such as [BeforeRestore]. If no member has a quorum, it emits a warning and returns "" without an
// error. If the snapshot fails, the error is a [*Error].
func TakeBefore(ctx context.Context, f *fleet.Fleet, before string) (path string, err error) {
	q, why := quorum.Connect(ctx, f, f.AllControlPlanes())
	if ctx.Err() != nil {
		return "", context.Cause(ctx)
	}
	if len(q.HealthyVoters()) == 0 {
		f.Sink.Emit(event.Event{Kind: event.Warning,
			Message: fmt.Sprintf("no snapshot of etcd is taken before the change (%s), since no member has a quorum: %v",
				before, why)})
		return "", nil
	}
	return TakeBeforeFrom(ctx, f, q, before, "")
}

// Require is like [TakeBefore], but returns an error if no member has a quorum.
func Require(ctx context.Context, f *fleet.Fleet, before string) (path string, err error) {
	q, why := quorum.Connect(ctx, f, f.AllControlPlanes())
	if len(q.HealthyVoters()) == 0 {
		return "", fmt.Errorf("no member of etcd votes, so no snapshot could be taken, and nothing was changed: %w", why)
	}
	return TakeBeforeFrom(ctx, f, q, before, "")
}

// TakeBeforeFrom is like [TakeBefore], but uses the healthy voters of q, which are connected already.
// skip becomes [Error.Skip].
func TakeBeforeFrom(ctx context.Context, f *fleet.Fleet, q *quorum.Members, before, skip string) (saved string, err error) {
	err = f.RunStage("snapshot", func(sink event.Sink) error {
		path, err := NewPath(f, time.Now(), before)
		if err != nil {
			return err
		}
		taken, err := Take(ctx, q.HealthyVoters(), path, sink)
		if err != nil {
			return &Error{filepath.Dir(path), err, skip}
		}
		sink.Emit(event.Event{Kind: event.Changed, Node: taken.Member, Subject: "snapshot",
			Message: fmt.Sprintf("%s, %d bytes", path, taken.Bytes)})
		saved = path
		return nil
	})
	return saved, err
}
