package live

import (
	"io"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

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
