package etcd

import (
	"errors"
	"fmt"
	"io"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"google.golang.org/protobuf/proto"
)

// LogPosition is the term and index of an entry in a member's raft log. Of two members, the one with the later last entry has
// every acknowledged write that the other has. Raft elects leaders by the same rule.
type LogPosition struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// CommitWAL marks every entry of the write-ahead log in dir as committed, and returns the position of the last one. The
// member must not run.
//
// etcd with --force-new-cluster drops uncommitted entries. A member learns of a commit only with the next message and
// does not sync that, so without this step the last acknowledged writes could be lost.
func CommitWAL(dir string) (last LogPosition, err error) {
	defer func() { // its code panics at records that it cannot make sense of
		if why := recover(); why != nil {
			err = fmt.Errorf("the log is damaged: %v", why)
		}
	}()
	last, err = commitLog(dir)
	if errors.Is(err, io.ErrUnexpectedEOF) && wal.Repair(zap.NewNop(), dir) { // cut off in the middle of a write; etcd does the same
		last, err = commitLog(dir)
	}
	if err != nil {
		return LogPosition{}, fmt.Errorf("the log is damaged: %w", err)
	}
	return last, nil
}

func commitLog(dir string) (last LogPosition, err error) {
	snapshots, err := wal.ValidSnapshotEntries(zap.NewNop(), dir)
	if err != nil {
		return last, err
	}
	if len(snapshots) == 0 {
		return last, errors.New("it has no beginning")
	}
	from := snapshots[len(snapshots)-1]
	w, err := wal.Open(zap.NewNop(), dir, from)
	if err != nil {
		return last, err
	}
	defer func() { err = errors.Join(err, w.Close()) }() // which syncs
	_, state, entries, err := w.ReadAll()
	if err != nil {
		return last, err
	}
	last = LogPosition{from.GetTerm(), from.GetIndex()}
	if len(entries) > 0 {
		end := entries[len(entries)-1]
		last = LogPosition{end.GetTerm(), end.GetIndex()}
	}
	if state.GetCommit() >= last.Index {
		return last, nil
	}
	return last, w.Save(&raftpb.HardState{Term: proto.Uint64(state.GetTerm()), Vote: proto.Uint64(state.GetVote()), Commit: proto.Uint64(last.Index)}, nil)
}
