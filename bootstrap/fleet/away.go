package fleet

import (
	"errors"

	"github.com/slipway/slipway/internal/base/event"
)

var errAway = errors.New("it is out for maintenance")

// SkipAway is like [Machine.Skip] for a machine that is out for maintenance. That is no failure: see [SkipsOnlyAway].
func (m *Machine) SkipAway() {
	if m.skip(errAway) {
		Warn(event.On(m.fleet.Sink, m.Node.Name, ""), "is out for maintenance, and is skipped")
	}
}

// SkipsOnlyAway reports whether [Machine.SkipAway] is the reason for all machines that are skipped.
func SkipsOnlyAway(f *Fleet) bool {
	f.skipped.mu.Lock()
	defer f.skipped.mu.Unlock()
	for _, why := range f.skipped.why {
		if !errors.Is(why, errAway) {
			return false
		}
	}
	return true
}
