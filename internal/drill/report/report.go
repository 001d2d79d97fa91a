// Package report records what clients saw during a drill, and turns it into a report: requests, outages, stages, and
// whether the goals were met. It makes no connections itself.
package report

import (
	"fmt"
	"math"
	"slices"
	"time"
)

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

// FormatVersion is the version of a [Report]'s JSON format. It changes if an older reader would misread a new report.
const FormatVersion = 1

// Report is the result of a drill. Times are in seconds after Began. docs/manual/drills.md names the main fields of its JSON form.
type Report struct {
	Format  int       `json:"format"`
	Drill   string    `json:"drill"` // "upgrade", "watch", "leader-loss", …
	Cluster string    `json:"cluster"`
	From    string    `json:"from,omitempty"` // versions of Kubernetes
	To      string    `json:"to,omitempty"`
	Began   time.Time `json:"began"`
	Seconds float64   `json:"seconds"`

	Endpoint string  `json:"endpoint"` // the API endpoint that received the requests
	Via      string  `json:"via"`      // where they were sent from: "this machine", or a node
	Rate     float64 `json:"rate"`     // requests per second
	PollRate float64 `json:"pollRate"` // per second and node
	Late     float64 `json:"late"`     // longest delay in sending a request, in seconds

	Interrupted bool   `json:"interrupted,omitempty"`
	Failure     string `json:"failure,omitempty"` // the error of the drill's own operations, if any

	Recovery *Recovery `json:"recovery,omitempty"` // nil unless the drill injected a fault
	Loss     *DataLoss `json:"loss,omitempty"`     // nil unless etcd was restored to an earlier state

	Met     bool        `json:"met"` // all goals were met
	Goals   []Goal      `json:"goals"`
	API     Stats       `json:"api"`
	Service Stats       `json:"service"`
	Writes  WriteCheck  `json:"writes"`
	Watch   WatchCheck  `json:"watch"`
	Objects ObjectCheck `json:"objects"`
	Outages []Outage    `json:"outages"` // longest first
	Stages  []Stage     `json:"stages"`  // in the order of their beginnings
	Changes []Change    `json:"changes"`
	Samples []Sample    `json:"samples"` // in the order in which they were due
	Nodes   []Machine   `json:"nodes"`
}

// Machine is the name and role of a node in the drilled cluster.
type Machine struct {
	Name string `json:"name"`
	Role string `json:"role"`
}

// WriteCheck is the result of checking that the cluster kept every write that the API acknowledged.
type WriteCheck struct {
	Unchecked    string   `json:"unchecked,omitempty"` // why they could not be compared
	Acknowledged int      `json:"acknowledged"`
	Unknown      int      `json:"unknown"`         // failed twice, so that they may be there or not
	Lost         []string `json:"lost,omitempty"`  // each with what was expected and what is there
	Stale        []string `json:"stale,omitempty"` // reads that gave an older value than was acknowledged before them
	// Backwards are writes that were acknowledged with a revision no later than one which was acknowledged before they
	// were sent.
	Backwards []string `json:"backwards,omitempty"`
}

// WatchCheck is the result of checking that a watch delivered an event for every acknowledged write.
type WatchCheck struct {
	Unchecked string   `json:"unchecked,omitempty"`
	Seen      int      `json:"seen"`              // acknowledged writes that the watch delivered
	Missed    []string `json:"missed,omitempty"`  // acknowledged writes that were never seen
	Breaks    int      `json:"breaks"`            // how often the watch ended and was started again
	Redials   int      `json:"redials,omitempty"` // how often that needed a new connection
	Relists   int      `json:"relists"`           // how often it had expired and needed a new list
	Delay     float64  `json:"delay"`             // longest from a write's acknowledgement to its event, in seconds
}

// ObjectCheck is the result of comparing the cluster's ConfigMaps, Secrets and Deployments before and after a drill.
type ObjectCheck struct {
	Unchecked string   `json:"unchecked,omitempty"`
	Compared  int      `json:"compared"`
	Lost      []string `json:"lost,omitempty"`
	Changed   []string `json:"changed,omitempty"` // changed without a recorded writer
	ByDesign  int      `json:"byDesign"`          // changed by Slipway or Kubernetes, as expected
	Others    []string `json:"others,omitempty"`  // changed by another client, with its name
}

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

const (
	longestOutage = 1.0   // seconds
	failedShare   = 0.001 // of requests, without a retry
)

// thresholds holds the API's goals for one kind of drill. The Service's goals are the same in all drills.
type thresholds struct {
	outage float64 // longest allowed API outage in seconds; 0 for no limit
	each   bool    // single requests that fail count, too
	breaks bool    // the cluster is broken, and has to come back
	moves  float64 // seconds until a StatefulSet's pod must run elsewhere; 0 if none moves
	anew   bool    // a watch from before has to end, and begin anew from a list
}

// thresholdsFor returns the goals of the named drill. A load balancer needs a second or two to notice a dead server, so
// drills that break one limit the outage and not the number of failed requests.
func thresholdsFor(drill string) thresholds {
	switch drill {
	case "leader-loss", "disk-full":
		return thresholds{outage: 3, breaks: true}
	case "power-loss":
		return thresholds{outage: 3, breaks: true, moves: 60}
	case "partition":
		return thresholds{outage: 10, breaks: true}
	case "quorum-loss", "restore":
		return thresholds{breaks: true, anew: true}
	}
	return thresholds{outage: longestOutage, each: true}
}

func (b thresholds) wanted() string {
	if b.outage == 0 {
		return "they end"
	}
	return fmt.Sprintf("none over %g s", b.outage)
}
