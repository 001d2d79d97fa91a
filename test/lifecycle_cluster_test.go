//go:build lab || torture

package test

import (
	"testing"
	"time"
)

// revisionBump is more than a test writes, and less than a restore or a recovery adds to the revision.
const revisionBump = 1_000_000

// lifecycle is a cluster of three control planes and a worker, with a client that writes all the time.
type lifecycle struct {
	*cluster
	file       string
	people     *provider
	writer     *writer
	firstWrite int64    // its revision
	discarded  []window // by a restore or a recovery

	nextVersion, nextBundle string
}

var lifecycleNodes = []string{"cp-1", "cp-2", "cp-3", "w-1"}

// newLifecycle makes the cluster, with workloads, and a bundle to upgrade it to.
func newLifecycle(t *testing.T, name, net string) *lifecycle {
	l := &lifecycle{cluster: newCluster(t, name, net, "cp-1=11", "cp-2=12", "cp-3=13", "w-1=21")}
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
	l.firstWrite = l.writer.await()
	return l
}

// stepUnderLoad is a step after which every acknowledged write must exist, unless a restore or a recovery has announced
// its loss.
func (l *lifecycle) stepUnderLoad(name string, do func(*testing.T)) {
	l.t.Helper()
	l.step(name, func(t *testing.T) {
		do(t)
		l.writer.await()
		l.writer.check(l.discarded...)
	})
}
