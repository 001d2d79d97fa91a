package report

import (
	"cmp"
	"slices"
)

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
