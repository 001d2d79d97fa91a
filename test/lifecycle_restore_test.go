//go:build lab

package test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/slipway/slipway/internal/backup/archive"
)

// revisionBump is more than this test writes, and less than a restore or a recovery adds to the revision.
const revisionBump = 1_000_000

// backupAndRestore changes objects after a backup, and restores it. The pods of the archive must keep running.
func (l *lifecycle) backupAndRestore(t *testing.T) {
	eventually(t, 2*time.Minute, "the three pods after the drain", func() error {
		if pods := l.running(); len(pods) != 3 {
			return fmt.Errorf("there are %v", pods)
		}
		return nil
	})
	written := l.writer.await()
	path, identity := l.archive(l.file)
	archived, pods := l.contents(), l.running()
	l.must("etcd", "verify", "--bundle", l.bundle(), "--identity", identity, "--ca-hash", l.caHash("w-1"), path)
	opened, err := archive.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer opened.Close()
	taken := opened.Manifest().Etcd.Revision
	if taken < written {
		t.Errorf("the archive has revision %d, and %d was written before it", taken, written)
	}

	watched := l.informed()
	l.spoil()
	l.writer.await()
	l.mustLog("restore", "-f", l.file, path, "--yes")
	l.discarded = append(l.discarded, window{taken, taken + revisionBump})
	l.restoredTo(archived, pods, l.file, lifecycleNodes...)
	l.expired(taken)
	eventually(t, time.Minute, "an informer from before to see the archive's objects", func() error { return same(archived, watched()) })
}

// recoverFromLostQuorum cuts the power of two control planes, and makes a cluster of the third.
func (l *lifecycle) recoverFromLostQuorum(t *testing.T) {
	l.says(l.run("etcd", "recover", "-f", l.file, "--yes"), 1, "etcd has its quorum")
	written := l.writer.await()
	l.etcdctl("cp-1", "etcdctl get /registry/none") // a linearizable read: now this member has that write
	l.lab("kill", "cp-2", "cp-3")

	r := l.mustLog("etcd", "recover", "-f", l.file, "--yes", "--gone", "cp-2,cp-3")
	l.says(r, 0, "cp-1 becomes the only member")
	var kept int64
	_, announced, _ := strings.Cut(r.stdout+r.stderr, "up to revision ")
	if _, err := fmt.Sscanf(announced, "%d", &kept); err != nil || kept < written {
		t.Fatalf("recover has kept revision %d (%v), and the member had %d", kept, err, written)
	}
	l.discarded = append(l.discarded, window{kept, kept + revisionBump})
	if got := l.membersAt("cp-1"); got != "cp-1" {
		t.Errorf("members are %q", got)
	}
	if now := l.writer.await(); now < kept+revisionBump {
		t.Errorf("the revision was %d and is %d", kept, now)
	}
	l.toldToReadAnew(kept)
}

// rejoin starts the lost control planes with their old data. Together they are a quorum of the old cluster, which must not serve.
func (l *lifecycle) rejoin(*testing.T) {
	l.lab("start", "cp-2", "cp-3")
	l.mustLog("apply", "-f", l.file)
	l.isOf(l.file, 1, 2, 3)
}
