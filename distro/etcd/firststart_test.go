package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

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
		state   raftpb.HardState
		applied uint64
		kept    bool
	}{
		"the first start was interrupted": {},
		"the member has voted":            {state: raftpb.HardState{Term: 2, Vote: 7}, kept: true},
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
