package report

import (
	"math"
	"slices"
)

// Stats summarizes a set of requests. Latencies are in seconds, and measure the time until a successful response,
// including one retry. Requests that never succeeded do not count toward them.
type Stats struct {
	Requests    int     `json:"requests"`
	Failed      int     `json:"failed"`      // the first attempt failed
	FailedTwice int     `json:"failedTwice"` // the retry failed too
	Slow        int     `json:"slow"`        // succeeded after more than a second
	Unmeasured  int     `json:"unmeasured,omitempty"`
	Outage      float64 `json:"outage"` // longest outage in seconds; 0 for none
	P50         float64 `json:"p50"`
	P99         float64 `json:"p99"`
	Max         float64 `json:"max"`
}

// summarize computes the statistics of the samples of the given kinds, except for the outage.
func summarize(samples []Sample, kinds ...RequestKind) Stats {
	var f Stats
	var latencies []float64
	for _, s := range samples {
		if !slices.Contains(kinds, s.Kind) {
			continue
		}
		if s.Unmeasured {
			f.Unmeasured++
			continue
		}
		f.Requests++
		if s.failed() {
			f.Failed++
		}
		if s.failedTwice() {
			f.FailedTwice++
		}
		if s.slow() {
			f.Slow++
		}
		if seconds, ok := s.served(); ok {
			latencies = append(latencies, seconds)
		}
	}
	slices.Sort(latencies)
	f.P50, f.P99, f.Max = percentile(latencies, 50), percentile(latencies, 99), percentile(latencies, 100)
	return f
}

// percentile returns the p-th percentile of sorted by the nearest rank, or 0 if sorted is empty.
func percentile(sorted []float64, p float64) float64 {
	if len(sorted) == 0 {
		return 0
	}
	rank := int(math.Ceil(p / 100 * float64(len(sorted))))
	return sorted[max(rank, 1)-1]
}

// share returns the fraction of requests that failed.
func (f Stats) share() float64 {
	if f.Requests == 0 {
		return 0
	}
	return float64(f.Failed) / float64(f.Requests)
}
