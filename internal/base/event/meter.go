package event

import (
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// meterInterval is the least time between two reports of a [Meter].
const meterInterval = 200 * time.Millisecond

// Meter returns a function that reports how many of about total bytes are done. total is 0 if it is unknown. The function is
// cheap enough for every write, and safe for concurrent use.
func Meter(s Sink, subject string, total int64) func(done int64) {
	return meter(s, Event{Kind: Progress, Subject: subject, Total: total})
}

// Counter is like [Meter] for things. Call the function once for each.
func Counter(s Sink, subject string, total int64) (count func()) {
	report := meter(s, Event{Kind: Progress, Subject: subject, Total: total, Items: true})
	var done atomic.Int64
	return func() { report(done.Add(1)) }
}

func meter(s Sink, whole Event) func(done int64) {
	often := &rate.Sometimes{Interval: meterInterval}
	return func(done int64) {
		e := whole
		if e.Done = done; e.Total > 0 {
			e.Total = max(e.Total, done)
		}
		if done == whole.Total {
			s.Emit(e)
			return
		}
		often.Do(func() { s.Emit(e) })
	}
}
