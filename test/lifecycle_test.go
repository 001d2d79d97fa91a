//go:build lab

package test

import (
	"testing"
	"time"
)

// lifecycle is a cluster of three control planes and a worker, with a client that writes all the time.
type lifecycle struct {
	*cluster
	file      string
	people    *provider
	writer    *writer
	discarded []window // by the restore and the recovery

	nextVersion, nextBundle string
}

var lifecycleNodes = []string{"cp-1", "cp-2", "cp-3", "w-1"}

// TestLifecycle takes one cluster through an upgrade that fails and one that succeeds, a rollback, a restore and a recovery. After
// each step, every acknowledged write must exist, unless the restore or the recovery has announced its loss.
func TestLifecycle(t *testing.T) {
	l := &lifecycle{cluster: newCluster(t, "life", "10.45.0", "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")}
	l.people = newProvider(t, l.dir, l.net+".1")
	l.step("a second bundle is linked", func(t *testing.T) { l.nextVersion, l.nextBundle = l.linkNextBundle(t) })
	l.step("apply", func(*testing.T) {
		l.file = l.write(planes(1, 2, 3))
		l.must("apply", "-f", l.file)
		l.inhabit()
		l.copyImage("slipway.local/loadbalancer:"+l.imageTag("loadbalancer"), "cp-1", "w-1")
		l.takeNotes()
	})
	l.writer = l.startWriter(200 * time.Millisecond)
	for _, step := range []struct {
		name string
		do   func(*testing.T)
	}{
		{"an unknown flag is refused", l.unknownFlagIsRefused},
		{"a node that fails is reverted", l.failedNodeIsReverted},
		{"upgrade", l.upgrade},
		{"people log in by a provider", func(*testing.T) { l.peopleLogIn(l.people) }},
		{"rollback", l.rollback},
		{"backup and restore", l.backupAndRestore},
		{"lost quorum and recovery", l.recoverFromLostQuorum},
		{"the lost control planes join again", l.rejoin},
	} {
		l.step(step.name, func(t *testing.T) {
			step.do(t)
			l.writer.await()
			l.writer.check(l.discarded...)
		})
	}
	l.keepsNotes(1)
}
