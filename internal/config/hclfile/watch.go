package hclfile

import (
	"fmt"
	"runtime"
	"runtime/metrics"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hashicorp/hcl/v2"

	"github.com/slipway/slipway/internal/base/exit"
)

// The limits of reading, for work that no size of a value tells of.
const (
	maxTime      = 20 * time.Second
	instanceTime = 100 * time.Millisecond // more for each call of [Reader.About]
	entryTime    = 40 * time.Millisecond  // more for each entry of the largest inventory
	mostEntries  = 5000                   // that count for this
	maxMemory    = 1 << 30
)

// progress is what [Reader.Watch] knows about the reading, which runs in another goroutine.
type progress struct {
	at        atomic.Pointer[source]
	allowed   atomic.Int64 // a time.Duration
	maxMemory uint64
}

// source is a place with the file that has it.
type source struct {
	at   hcl.Range
	file *hcl.File
}

// reach notes that the reading has come to at.
func (r *Reader) reach(at hcl.Range) { r.progress.at.Store(&source{at, r.files.byName[at.Filename]}) }

// Watch calls read, which uses r, and waits for it. If that takes too much time or memory, Watch returns an error at the
// place that was being read. Nothing can interrupt HCL's parser or functions, so read then goes on until the process
// ends, and the caller must use neither r nor what read sets.
func (r *Reader) Watch(read func()) error {
	r.reach(hcl.Range{Filename: r.path, Start: hcl.InitialPos, End: hcl.InitialPos})
	start, startCPU, startHeap := time.Now(), processorTime(), heapSize()
	done := make(chan struct{})
	go func() {
		defer exit.OnPanic()
		read()
		close(done)
	}()
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-done:
			return nil
		case <-tick.C:
		}
		// Waiting for a busy processor or for a password does not count, and neither do further processors.
		if min(time.Since(start), processorTime()-startCPU) > r.allowedTime() {
			return r.progress.refuse("Evaluation takes too long", fmt.Sprintf(
				"Reading a cluster may take %s of the processor, and a little more for each node. That time ran out here. "+
					"Look for loops inside of loops, and compute in a local what all nodes share.", maxTime))
		}
		if heapSize() > startHeap+r.progress.maxMemory {
			if runtime.GC(); heapSize() > startHeap+r.progress.maxMemory/2 { // with less, the next collection would be far off
				return r.progress.refuse("Evaluation needs too much memory", fmt.Sprintf(
					"Reading a cluster may take %d MiB of memory. That ran out here. Compute only what the cluster needs.", maxMemory>>20))
			}
		}
	}
}

// allowedTime grows with the cluster, because ordinary expressions go through the whole inventory for each of its nodes.
func (r *Reader) allowedTime() time.Duration {
	return time.Duration(r.progress.allowed.Load()) + entryTime*time.Duration(min(r.budget.entries.Load(), mostEntries))
}

func (p *progress) refuse(summary, detail string) error {
	s := p.at.Load()
	diag := &hcl.Diagnostic{Severity: hcl.DiagError, Summary: summary, Detail: detail, Subject: &s.at}
	return NewError(hcl.Diagnostics{diag}, map[string]*hcl.File{s.at.Filename: s.file})
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for other arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// heapSize returns the bytes of all objects, with those that await collection.
func heapSize() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
