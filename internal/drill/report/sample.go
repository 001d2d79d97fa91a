// Package report records what clients saw during a drill, and turns it into a report: requests, outages, stages, and
// whether the goals were met. It makes no connections itself.
package report

import "math"

// RequestKind is the kind of a test request: an API write, an API read, or a poll of a Service.
type RequestKind string

// The kinds of test requests.
const (
	Write RequestKind = "write" // creates or updates an API object
	Read  RequestKind = "read"  // gets an API object
	Poll  RequestKind = "poll"  // calls a Service through one node's kube-proxy
)

// apiKinds returns the kinds of requests that go to the API server.
func apiKinds() []RequestKind { return []RequestKind{Write, Read} }

// SlowSeconds is the latency in seconds above which a response counts as slow.
const SlowSeconds = 1.0

// Sample is the outcome of one test request. Its latency counts from when the request was scheduled, not from when it
// was sent, so that a stalled client cannot hide an outage.
type Sample struct {
	Kind    RequestKind `json:"kind"`
	Node    string      `json:"node,omitempty"`  // of a poll: whose kube-proxy it went through
	At      float64     `json:"at"`              // when it was due, in seconds after the drill began
	Seconds float64     `json:"seconds"`         // until its answer, or until it failed
	Error   string      `json:"error,omitempty"` // why it failed; "" for a good answer
	Retry   *Retry      `json:"retry,omitempty"` // the second attempt; nil if the first succeeded
	// Unmeasured marks a poll that failed because the node was unreachable. It does not count against the Service.
	Unmeasured bool `json:"unmeasured,omitempty"`
}

// Retry is the outcome of the second attempt at a failed request.
type Retry struct {
	Seconds float64 `json:"seconds"` // from the first attempt's scheduled time until this one ended
	Error   string  `json:"error,omitempty"`
}

func (s Sample) good() bool { return s.Error == "" && !s.Unmeasured }

func (s Sample) failed() bool { return s.Error != "" && !s.Unmeasured }

func (s Sample) failedTwice() bool { return s.failed() && (s.Retry == nil || s.Retry.Error != "") }

// served returns the seconds until a successful response, including the retry. It returns false if there was none.
func (s Sample) served() (float64, bool) {
	switch {
	case s.good():
		return s.Seconds, true
	case s.failed() && s.Retry != nil && s.Retry.Error == "":
		return s.Retry.Seconds, true
	}
	return 0, false
}

func (s Sample) slow() bool { return s.good() && s.Seconds > SlowSeconds }

// end is when the sample's first answer or failure came.
func (s Sample) end() float64 { return s.At + s.Seconds }

// rounded rounds seconds to tenths of a millisecond, which keeps reports small.
func rounded(seconds float64) float64 { return math.Round(seconds*1e4) / 1e4 }
