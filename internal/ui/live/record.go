package live

import (
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
)

// record is a tracker behind a lock: what every Feed keeps.
type record struct {
	mu    sync.Mutex
	track *tracker
}

func newRecord(c Options) *record {
	return &record{track: newTracker(c.Nodes, time.Now())}
}

func (r *record) Emit(e event.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.track.take(e, time.Now())
}

func (r *record) Times() []StageTime {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.track.times(time.Now())
}

// Pause does nothing. Only the live display redraws lines.
func (*record) Pause() (resume func()) { return func() {} }
