// Package live shows a command's progress events: as a live display on a terminal, as log lines, or as JSON.
package live

import (
	"io"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

// Options configures a progress [Feed]: its title, its nodes and how much it shows.
type Options struct {
	Title string   // "apply prod"
	Nodes []string // in the order to show; others are added as they appear
	// Query is set for a command whose result is a document, such as plan or status. The live display then leaves only
	// warnings behind, and JSON events go to stderr.
	Query bool
	// HasSteps is set for a command that runs a plan. If it has only planned, the live display ends as for a Query.
	HasSteps bool
	Quiet    bool // only warnings are shown
}

// Feed is an [event.Sink] that displays progress. Emit is safe for concurrent use, and does not wait for the live
// display to be drawn.
type Feed interface {
	event.Sink
	// Close draws the final state and stops the display. No event may be emitted afterwards. Close is idempotent.
	Close()
	// Pause stops drawing until resume is called, so that a question can be asked on the terminal.
	Pause() (resume func())
	// Times returns the duration of each stage, ordered by start. A running stage counts until now.
	Times() []StageTime
}

// New starts a progress feed on s: a live display if s is a large enough terminal, and otherwise log lines. With
// c.Quiet it prints only warnings. The caller must close the feed. It never changes the terminal's mode, so nothing
// needs restoring if the process is killed.
func New(s look.Stream, c Options) Feed {
	if c.Quiet {
		return &quietFeed{newRecord(c), s}
	}
	if w, h := s.Size(); s.Terminal != nil && w >= minWidth && h >= minHeight {
		return newLiveFeed(s, c)
	}
	f := newLineFeed(s, c, time.Now)
	f.breakSilences()
	return f
}

// NewJSON returns a feed that writes each event to w as one line of JSON. With c.Quiet it writes only warnings.
func NewJSON(w io.Writer, c Options) Feed {
	return &jsonFeed{Sink: event.NewEncoder(w), record: newRecord(c), quiet: c.Quiet}
}

// jsonFeed writes each event as one line of JSON.
type jsonFeed struct {
	event.Sink
	*record
	quiet bool
}

func (f *jsonFeed) Emit(e event.Event) {
	if e.Time.IsZero() {
		e.Time = time.Now()
	}
	f.record.Emit(e)
	if !f.quiet || e.Kind == event.Warning {
		f.Sink.Emit(e)
	}
}

func (f *jsonFeed) Close() {}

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

// quietFeed writes warnings, each once, and nothing else.
type quietFeed struct {
	*record
	look.Stream
}

func (f *quietFeed) Emit(e event.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known := len(f.track.warnings)
	f.track.take(e, time.Now())
	for _, w := range f.track.warnings[known:] {
		_, _ = io.WriteString(look.NewSafeWriter(f.W), f.Warn.Render("Warning: ")+joined(w.about, w.text)+"\n") // as with lines: stderr is gone
	}
}

func (f *quietFeed) Close() {}
