package report

import (
	"cmp"
	"fmt"
	"slices"
)

// Recovery describes the fault that a drill injected, and how long the cluster took to recover.
type Recovery struct {
	What        string   `json:"what"`             // description of the fault
	Nodes       []string `json:"nodes"`            // the affected nodes
	Unreachable bool     `json:"cut,omitempty"`    // the nodes were unreachable, so failed polls through them are ignored
	Broke       float64  `json:"broke"`            // when the fault began, in seconds from the drill's start
	Mended      float64  `json:"mended,omitempty"` // when the drill reverted the fault, likewise; 0 if it did not
	// Writes is the longest time after the fault without an acknowledged write, in seconds. It is 0 if no gap exceeded
	// a second.
	Writes   float64 `json:"writes"`
	Resumed  float64 `json:"resumed,omitempty"`  // when that gap ended, in seconds from the drill's start
	Unending bool    `json:"unending,omitempty"` // writes had stopped when the load ended
	Moved    float64 `json:"moved,omitempty"`    // seconds from the fault until the test pod ran elsewhere; 0 for never
	Whole    float64 `json:"whole"`              // seconds from the fault until full recovery; 0 for never
}

// DataLoss describes the acknowledged writes that were lost as expected, because etcd was restored to an earlier state.
type DataLoss struct {
	Writes  int     `json:"writes"`
	First   float64 `json:"first,omitempty"` // when the first was acknowledged, in seconds from the drill's start
	Seconds float64 `json:"seconds"`         // the data loss window: from First until the fault
	// Before and After are the revisions of the last acknowledged write before the restore, and of the first after it.
	Before int64 `json:"before"`
	After  int64 `json:"after"`
}

// RecordFault records that the drill injects a fault on nodes now. what describes the fault. cut means that the nodes are
// unreachable while it lasts.
func (r *Recorder) RecordFault(what string, cut bool, nodes ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.recovery = &Recovery{What: what, Unreachable: cut, Nodes: slices.Clone(nodes), Broke: r.Offset(r.now())}
}

// RecordReverted records that the drill has reverted the fault. Only the first call counts.
func (r *Recorder) RecordReverted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recovery != nil && r.recovery.Mended == 0 {
		r.recovery.Mended = r.Offset(r.now())
	}
}

// RecordPodMoved records that the pod from the broken machine now runs on another node.
func (r *Recorder) RecordPodMoved() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recovery != nil {
		r.recovery.Moved = rounded(r.Offset(r.now()) - r.recovery.Broke)
	}
}

// RecordRecovered records that the cluster has fully recovered from the fault. Only the first call counts.
func (r *Recorder) RecordRecovered() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.recovery != nil && r.recovery.Whole == 0 {
		r.recovery.Whole = rounded(r.Offset(r.now()) - r.recovery.Broke)
	}
}

// ignoreUnreachablePolls marks failed polls through unreachable nodes as unmeasured.
func (r *Report) ignoreUnreachablePolls() {
	broken := r.Recovery
	if broken == nil || !broken.Unreachable {
		return
	}
	end := r.Seconds
	if broken.Whole > 0 {
		end = broken.Broke + broken.Whole
	}
	for i := range r.Samples {
		s := &r.Samples[i]
		if s.Kind == Poll && s.failed() && slices.Contains(broken.Nodes, s.Node) && s.end() >= broken.Broke && s.At <= end {
			s.Unmeasured = true
		}
	}
}

// measureRecovery computes the gap in acknowledged writes and the data loss window.
func (r *Report) measureRecovery() {
	broken := r.Recovery
	if broken == nil {
		return
	}
	acknowledged, lastDue, end := r.acknowledgements()
	last := broken.Broke // nothing counts that was before
	for _, at := range acknowledged {
		if gap := rounded(at - last); gap > SlowSeconds && gap > broken.Writes {
			broken.Writes, broken.Resumed = gap, at
		}
		last = max(last, at)
	}
	// A write may give up long after the load has stopped. That time alone shows nothing.
	if rounded(lastDue-last) > SlowSeconds {
		broken.Writes = max(broken.Writes, rounded(end-last))
		broken.Resumed, broken.Unending = 0, true
	}
	if r.Loss != nil && r.Loss.Writes > 0 {
		r.Loss.Seconds = rounded(max(0, broken.Broke-r.Loss.First))
	}
}

// acknowledgements returns the sorted times at which writes were acknowledged, the time at which the last write was
// due, and the time by which all had ended.
func (r *Report) acknowledgements() (at []float64, lastDue, end float64) {
	for _, s := range r.Samples {
		if s.Kind != Write {
			continue
		}
		lastDue = max(lastDue, s.At)
		fate := s.end()
		if s.Retry != nil {
			fate = s.At + s.Retry.Seconds
		}
		if end = max(end, fate); !s.failedTwice() {
			at = append(at, fate)
		}
	}
	slices.Sort(at)
	return at, lastDue, end
}

// DescribeWriteGap returns a phrase for how soon writes resumed: "after 2.1 s", "never" or "never stopped".
func (r *Recovery) DescribeWriteGap() string {
	switch {
	case r.Unending:
		return "never"
	case r.Writes == 0:
		return "never stopped"
	}
	return fmt.Sprintf("after %.1f s", r.Writes)
}

// DescribeRecoveryTime returns a phrase for how soon the cluster fully recovered: "after 30.0 s" or "not by the end".
func (r *Recovery) DescribeRecoveryTime() string { return after(r.Whole) }

func after(seconds float64) string {
	if seconds == 0 {
		return "not by the end"
	}
	return fmt.Sprintf("after %.1f s", seconds)
}

// Window returns a phrase for the lost writes, such as "nothing lost" or "3 writes of the last 1.2 s before".
func (r *Report) Window() string {
	if n := len(r.Writes.Lost); n > 0 {
		return fmt.Sprintf("%s lost that had to be there", writes(n))
	}
	if r.Writes.Unchecked != "" {
		return "not checked"
	}
	if r.Loss == nil || r.Loss.Writes == 0 {
		return "nothing lost"
	}
	return fmt.Sprintf("%s of the last %.1f s before", writes(r.Loss.Writes), r.Loss.Seconds)
}

func writes(n int) string {
	if n == 1 {
		return "1 write"
	}
	return fmt.Sprintf("%d writes", n)
}

// Outage is a period in which all requests of one kind failed. It runs from the scheduled time of the last successful
// request before it until the first successful response after it, so it is an upper bound.
type Outage struct {
	Kind     RequestKind `json:"kind"`           // reads and writes have separate outages
	Node     string      `json:"node,omitempty"` // the node that the Service was polled through; "" for the API
	Start    float64     `json:"start"`
	Seconds  float64     `json:"seconds"`
	Failed   int         `json:"failed"` // requests
	Error    string      `json:"error"`  // of the first
	Stages   []string    `json:"stages,omitempty"`
	Unending bool        `json:"unending,omitempty"` // the outage lasted until the end of the drill
}

// firstAnswer returns the time of the earliest successful response. samples[0] must be successful, but a later request
// may have been faster.
func firstAnswer(samples []Sample) float64 {
	first := samples[0].end()
	for _, s := range samples {
		if s.At >= first {
			break
		}
		if s.good() {
			first = min(first, s.end())
		}
	}
	return first
}

// Of returns what was unavailable, such as "API writes" or "Service on worker-1".
func (o Outage) Of() string {
	if o.Kind == Poll {
		return "Service on " + o.Node
	}
	return "API " + string(o.Kind) + "s"
}

// outages returns the outages of API writes, of API reads and of each node's polls, longest first.
func outages(samples []Sample) []Outage {
	type of struct {
		kind RequestKind
		node string
	}
	series := map[of][]Sample{}
	for _, s := range samples {
		if key := (of{s.Kind, s.Node}); !s.Unmeasured {
			series[key] = append(series[key], s)
		}
	}
	var out []Outage
	for key, all := range series {
		out = append(out, outagesOf(key.kind, key.node, all)...)
	}
	slices.SortFunc(out, func(a, b Outage) int {
		return cmp.Or(cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(a.Start, b.Start), cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Kind, b.Kind))
	})
	return out
}

// outagesOf returns the outages in one series of samples, which must be sorted by scheduled time.
func outagesOf(kind RequestKind, node string, samples []Sample) []Outage {
	var out []Outage
	var now *Outage
	last, seen := 0.0, false // when the latest good one was due
	for i, s := range samples {
		if s.good() {
			if now != nil {
				now.Seconds = rounded(firstAnswer(samples[i:]) - now.Start)
				out, now = append(out, *now), nil
			}
			last, seen = s.At, true
			continue
		}
		if now == nil {
			now = &Outage{Kind: kind, Node: node, Start: s.At, Error: s.Error}
			if seen {
				now.Start = last
			}
		}
		now.Failed++
		now.Seconds = max(now.Seconds, rounded(s.end()-now.Start))
	}
	if now != nil {
		now.Unending = true
		out = append(out, *now)
	}
	return out
}
