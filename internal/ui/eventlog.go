package ui

import (
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/live"
)

// logged is a feed that also sends every event to a log. Events of kind Ran go only to the log.
type logged struct {
	live.Feed
	log event.Sink // nil for none
}

func (l logged) Emit(e event.Event) {
	if e.Time.IsZero() {
		e.Time = time.Now()
	}
	if l.log != nil {
		l.log.Emit(e)
	}
	if e.Kind != event.Ran {
		l.Feed.Emit(e)
	}
}
