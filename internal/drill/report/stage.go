package report

import "slices"

// Stage is one step of a drill, such as the upgrade of a control plane, with the statistics of the requests that were
// scheduled during it. Stages may overlap.
type Stage struct {
	Name    string      `json:"stage"`
	Nodes   []NodeStage `json:"nodes,omitempty"` // that it worked on; none for the cluster as a whole
	Start   float64     `json:"start"`           // seconds after the drill began
	Seconds float64     `json:"seconds"`
	Failed  bool        `json:"failed,omitempty"`
	API     Stats       `json:"api"`
	Service Stats       `json:"service"`

	open bool
}

// NodeStage is the time that a [Stage] spent on one node.
type NodeStage struct {
	Node    string  `json:"node"`
	Start   float64 `json:"start"`
	Seconds float64 `json:"seconds"`
	Failed  bool    `json:"failed,omitempty"`
}

// ended is s with all of its parts ended, at the latest at now.
func (s Stage) ended(now float64) Stage {
	if s.open {
		s.Seconds = rounded(now - s.Start)
	}
	s.Nodes = slices.Clone(s.Nodes)
	for i := range s.Nodes {
		if p := &s.Nodes[i]; p.Seconds == 0 {
			p.Seconds = rounded(s.Start + s.Seconds - p.Start)
		}
	}
	return s
}

func (s Stage) has(at float64) bool { return s.Start <= at && at < s.Start+s.Seconds }

// NodeNames returns the sorted names of the nodes that the stage worked on.
func (s Stage) NodeNames() []string {
	var out []string
	for _, p := range s.Nodes {
		if !slices.Contains(out, p.Node) {
			out = append(out, p.Node)
		}
	}
	slices.Sort(out)
	return out
}

// Label returns the stage's name, followed by the node's name if the stage worked on exactly one node.
func (s Stage) Label() string {
	if names := s.NodeNames(); len(names) == 1 {
		return s.Name + " " + names[0]
	}
	return s.Name
}

// attribute computes the statistics of each stage and of the whole drill, and assigns outages to stages.
func (r *Report) attribute() {
	for i := range r.Stages {
		s := &r.Stages[i]
		var within []Sample
		for _, sample := range r.Samples {
			if s.has(sample.At) {
				within = append(within, sample)
			}
		}
		s.API, s.Service = summarize(within, apiKinds()...), summarize(within, Poll)
		for k := range r.Outages {
			o := &r.Outages[k]
			if o.Start >= s.Start+s.Seconds || s.Start >= o.Start+o.Seconds {
				continue
			}
			o.Stages = append(o.Stages, s.Label())
			if o.Kind != Poll {
				s.API.Outage = max(s.API.Outage, o.Seconds)
			} else {
				s.Service.Outage = max(s.Service.Outage, o.Seconds)
			}
		}
	}
	r.API, r.Service = summarize(r.Samples, apiKinds()...), summarize(r.Samples, Poll)
	for _, o := range r.Outages {
		if o.Kind != Poll {
			r.API.Outage = max(r.API.Outage, o.Seconds)
		} else {
			r.Service.Outage = max(r.Service.Outage, o.Seconds)
		}
	}
}
