// Package live shows the course of a run while it happens: as a display that moves on a terminal, as lines in a log, or as JSON.
package live

import (
	"io"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

// Course is what a Feed shows.
type Course struct {
	Title string   // "apply prod"
	Nodes []string // in the order to show; others are added as they appear
	// Query says that the verb answers with a document, such as plan and status do: a live display
	// leaves nothing behind, and JSON events go to stderr, so that stdout holds the answer alone.
	Query bool
	Quiet bool // only warnings are shown
}

// Feed shows events as they come. Emit is safe for concurrent use, returns at once and takes the
// same time whatever the display.
type Feed interface {
	event.Sink
	// Close settles the display. Nothing may be emitted after it. It may be called twice.
	Close()
	// Times is how long each stage took, in order of beginning; running ones until now.
	Times() []StageTime
}

// New begins to show a course on s: as a live display where s is a terminal with room for one, and else as lines.
// The display reads no input and sets no mode of the terminal, so signals reach the process as ever
// and there is nothing to restore however the process ends.
func New(s look.Stream, c Course) Feed {
	if c.Quiet {
		return &quietFeed{newRecord(c), s}
	}
	if w, h := s.Size(); s.Terminal != nil && w >= minWidth && h >= minHeight {
		return newLiveFeed(s, c)
	}
	return newLineFeed(s, c, time.Now)
}

// NewJSON begins to write a course on w, one event a line.
func NewJSON(w io.Writer, c Course) Feed {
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
