// Package traffic sends steady test traffic to a cluster and records the outcome of every request: API writes and
// reads, a watch, and polls of a canary Service through every node. The caller supplies the dialers.
package traffic

import (
	"context"
	"errors"
	"net/url"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/drill/report"
)

const (
	attemptTimeout = 5 * time.Second // for one attempt
	retryAfter     = time.Second     // what client-go waits, too, where the server does not say
)

// pace calls do at a steady rate per second, beginning after delay, until ctx ends, and then waits for all calls. It is
// an open loop: a call that takes long delays no other.
func pace(ctx context.Context, rate float64, delay time.Duration, rec *report.Recorder, do func(n int, due time.Time)) {
	var calls sync.WaitGroup
	defer calls.Wait()
	begin := time.Now().Add(delay)
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for n := 0; ; n++ {
		due := begin.Add(time.Duration(float64(n) / rate * float64(time.Second)))
		timer.Reset(time.Until(due))
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		calls.Go(func() {
			defer exit.OnPanic()
			rec.RecordSendDelay(time.Since(due))
			do(n, due)
		})
	}
}

// attempt sends one request, and retries once after a failure. It finishes even if ctx ends, because the outcome still
// counts.
func attempt(ctx context.Context, rec *report.Recorder, s report.Sample, due time.Time, once func(ctx context.Context, again bool) error) report.Sample {
	s.At = rec.Offset(due)
	try := func(again bool) (string, float64) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
		defer cancel()
		err := once(ctx, again)
		seconds := rec.Offset(time.Now()) - s.At
		return reason(err), float64(int(seconds*1e4)) / 1e4
	}
	if s.Error, s.Seconds = try(false); s.Error != "" {
		time.Sleep(retryAfter)
		retry := report.Retry{}
		retry.Error, retry.Seconds = try(true)
		s.Retry = &retry
	}
	return s
}

// reason is err in a few words, "" for none.
func reason(err error) string {
	if err == nil {
		return ""
	}
	var request *url.Error
	if errors.As(err, &request) { // what was asked for is known
		err = request.Err
	}
	text := []rune(err.Error())
	if len(text) > 200 {
		text = append(text[:199], '…')
	}
	return string(text)
}
