package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

func write(t *testing.T, path string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAMemberThatHasStartedNeverStartsBlank(t *testing.T) {
	for lost, want := range map[string]string{
		"member":           "is the disk mounted",
		"member/wal":       "has run before",
		"member/wal/0.wal": "has run before",
	} {
		t.Run(lost, func(t *testing.T) {
			data := t.TempDir()
			mark := filepath.Join(data, "member", "slipway-0123456789abcdef")
			write(t, mark)
			write(t, filepath.Join(data, "member/wal/0.wal")) // as kubeadm has left it
			write(t, filepath.Join(data, "member/wal/1.tmp"))
			if err := guardData(mark); err != nil {
				t.Fatal(err)
			}
			if err := os.Rename(filepath.Join(data, lost), filepath.Join(data, "away")); err != nil {
				t.Fatal(err)
			}
			if err := guardData(mark); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
			if err := os.Rename(filepath.Join(data, "away"), filepath.Join(data, lost)); err != nil {
				t.Fatal(err)
			}
			if err := guardData(mark); err != nil {
				t.Errorf("the data is back: %v", err)
			}
		})
	}
}

func TestAMemberOfAnEarlierReleaseNeverStartsBlank(t *testing.T) {
	member := t.TempDir()
	mark := filepath.Join(member, "slipway-0123456789abcdef")
	write(t, mark)
	writeDatabase(t, member, 5)
	if err := guardData(mark); err == nil || !strings.Contains(err.Error(), "has run before") {
		t.Errorf("got %v", err)
	}
}

func TestTheFirstStartCountsOnceThereIsALog(t *testing.T) {
	member := t.TempDir()
	mark := filepath.Join(member, "slipway-0123456789abcdef")
	write(t, mark)
	write(t, filepath.Join(member, "snap/db")) // of a first start that did not reach the other members
	if err := guardData(mark); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(mark + startedSuffix); err == nil {
		t.Error("a member without a log counts as started")
	}
	write(t, filepath.Join(member, "wal/0.wal"))
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if _, err := os.Stat(mark + startedSuffix); err == nil {
			return
		} else if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// writeDatabase makes a member's database, with the index of the last applied entry.
func writeDatabase(t *testing.T, member string, applied uint64) {
	t.Helper()
	if err := os.MkdirAll(filepath.Join(member, "snap"), 0o700); err != nil {
		t.Fatal(err)
	}
	db := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(member, "snap/db"))
	schema.CreateMetaBucket(db.BatchTx())
	db.BatchTx().LockOutsideApply()
	schema.UnsafeUpdateConsistentIndexForce(db.BatchTx(), applied, 1)
	db.BatchTx().Unlock()
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestOnlyAnUnusedLogIsDiscarded(t *testing.T) {
	for name, test := range map[string]struct {
		state   *raftpb.HardState
		applied uint64
		kept    bool
	}{
		"the first start was interrupted": {},
		"the member has voted":            {state: &raftpb.HardState{Term: new(uint64(2)), Vote: new(uint64(7))}, kept: true},
		"the log has lost its entries":    {applied: 5, kept: true},
	} {
		t.Run(name, func(t *testing.T) {
			data := t.TempDir()
			logDir, record := filepath.Join(data, "member/wal"), filepath.Join(data, "member/slipway-0123456789abcdef.started")
			if err := errors.Join(os.MkdirAll(filepath.Join(data, "member/snap"), 0o700), os.WriteFile(record, nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			log, err := wal.Create(zap.NewNop(), logDir, nil)
			if err != nil {
				t.Fatal(err)
			}
			writeDatabase(t, filepath.Join(data, "member"), test.applied)
			if err := errors.Join(log.Save(test.state, nil), log.Close()); err != nil {
				t.Fatal(err)
			}
			if err := discardUnusedLog([]string{"etcd", "--data-dir=" + data}); err != nil {
				t.Fatal(err)
			}
			if _, err := os.Stat(record); wal.Exist(logDir) != test.kept || (err == nil) != test.kept {
				t.Errorf("log is there: %t; record: %v; want both kept: %t", wal.Exist(logDir), err, test.kept)
			}
		})
	}
}

func TestALogThatHasLostEntriesIsRefused(t *testing.T) {
	for name, test := range map[string]struct {
		entries, members uint64
		emptied, refused bool
	}{
		"whole":                      {entries: 5, members: 1},
		"the only member lacks some": {entries: 4, members: 1, refused: true},
		"a follower lacks some":      {entries: 4, members: 3},
		"a follower lacks all":       {members: 3, refused: true},
		"the file is empty":          {entries: 5, members: 3, emptied: true, refused: true},
	} {
		t.Run(name, func(t *testing.T) {
			member := t.TempDir()
			mark := filepath.Join(member, "slipway-0123456789abcdef")
			write(t, mark)
			writeDatabase(t, member, 5)
			db := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(member, "snap/db"))
			db.BatchTx().LockOutsideApply()
			db.BatchTx().UnsafeCreateBucket(schema.Members)
			for id := range test.members {
				db.BatchTx().UnsafePut(schema.Members, []byte{byte(id)}, []byte("{}"))
			}
			db.BatchTx().Unlock()
			log, err := wal.Create(zap.NewNop(), filepath.Join(member, "wal"), nil)
			if err != nil {
				t.Fatal(err)
			}
			var entries []*raftpb.Entry
			for i := range test.entries {
				entries = append(entries, &raftpb.Entry{Term: new(uint64(1)), Index: new(i + 1)})
			}
			if err := errors.Join(db.Close(), log.Save(&raftpb.HardState{Term: new(uint64(1))}, entries), log.Close()); err != nil {
				t.Fatal(err)
			}
			if test.emptied {
				write(t, filepath.Join(member, "wal/0000000000000000-0000000000000000.wal"))
			}
			if err := guardData(mark); (err != nil) != test.refused {
				t.Errorf("got %v, want a refusal: %t", err, test.refused)
			}
		})
	}
}
