package report

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
)

// Recorder collects the requests, stages and cluster changes of a running drill. It implements [event.Sink], and is
// safe for concurrent use.
type Recorder struct {
	began time.Time
	now   func() time.Time

	mu      sync.Mutex
	samples []Sample
	stages  []Stage
	changes []Change
	late    float64

	recovery *Recovery
}

// NewRecorder returns a [Recorder] whose clock starts now.
func NewRecorder() *Recorder { return newRecorder(time.Now) }

func newRecorder(now func() time.Time) *Recorder { return &Recorder{began: now(), now: now} }

// Began returns the time at which recording started.
func (r *Recorder) Began() time.Time { return r.began }

// Offset returns the seconds from the start of the recording to t.
func (r *Recorder) Offset(t time.Time) float64 { return rounded(t.Sub(r.began).Seconds()) }

// Add records one request.
func (r *Recorder) Add(s Sample) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.samples = append(r.samples, s)
}

// RecordSendDelay records that a request was sent later than scheduled. The report shows the longest such delay.
func (r *Recorder) RecordSendDelay(by time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.late = max(r.late, rounded(by.Seconds()))
}

// Change records that an [Aspect] of the cluster took a new value.
type Change struct {
	At    float64 `json:"at"`
	What  Aspect  `json:"what"`
	Node  string  `json:"node,omitempty"` // the node concerned; "" for the whole cluster
	Value string  `json:"is"`             // the new value; "" for none
}

// Aspect is a property of the cluster that a drill tracks over time.
type Aspect string

// The aspects that a drill tracks, and their values.
const (
	Leader         Aspect = "leader"  // the node of etcd's leader
	VIPHolder      Aspect = "holder"  // the nodes that have the virtual IP
	KubeletVersion Aspect = "version" // a node's kubelet version
	NodeReady      Aspect = "ready"   // "yes", or the reason why a node is not Ready
	NodeCordoned   Aspect = "cordon"  // "yes" or "no"
)

// RecordChange records the current value of an aspect, unless it equals the last recorded value. node is "" for an aspect of
// the whole cluster.
func (r *Recorder) RecordChange(what Aspect, node, is string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, c := range slices.Backward(r.changes) {
		if c.What == what && c.Node == node {
			if c.Value == is {
				return
			}
			break
		}
	}
	r.changes = append(r.changes, Change{r.Offset(r.now()), what, node, is})
}

// Emit records the start and end of stages from progress events. It uses the time of arrival, because the machines'
// clocks may differ.
func (r *Recorder) Emit(e event.Event) {
	if e.Stage == "" || e.Subject != "" {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	at := r.Offset(r.now())
	switch e.Kind {
	case event.Started:
		r.begin(e.Stage, e.Node, at)
	case event.Done, event.Failed:
		r.end(e.Stage, e.Node, at, e.Kind == event.Failed)
	}
}

// begin opens a stage, or adds a node to the one of that name that is open.
func (r *Recorder) begin(name, node string, at float64) {
	i := r.open(name)
	if i < 0 || node == "" {
		r.stages = append(r.stages, Stage{Name: name, Start: at, open: true})
		i = len(r.stages) - 1
	}
	if node != "" {
		r.stages[i].Nodes = append(r.stages[i].Nodes, NodeStage{Node: node, Start: at})
	}
}

func (r *Recorder) end(name, node string, at float64, failed bool) {
	i := r.open(name)
	if i < 0 {
		return // it began before the record did
	}
	s := &r.stages[i]
	if node == "" {
		s.Seconds, s.Failed, s.open = rounded(at-s.Start), failed, false
		return
	}
	for k, p := range slices.Backward(s.Nodes) {
		if p.Node == node { // the machine may tell its end before whoever asked it does: the last word counts
			s.Nodes[k].Seconds, s.Nodes[k].Failed = rounded(at-p.Start), failed
			return
		}
	}
}

// open is the latest stage of that name which has not ended, or -1.
func (r *Recorder) open(name string) int {
	for i, s := range slices.Backward(r.stages) {
		if s.Name == name && s.open {
			return i
		}
	}
	return -1
}

// Report returns a copy of about, completed with the recorded data, the statistics and the goals. Stages that are still
// running end now.
func (r *Recorder) Report(about Report) *Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	out := &about
	out.Format, out.Began, out.Seconds, out.Late = FormatVersion, r.began.UTC(), r.Offset(r.now()), r.late
	out.Samples, out.Changes = slices.Clone(r.samples), slices.Clone(r.changes)
	slices.SortStableFunc(out.Samples, func(a, b Sample) int { return cmp.Compare(a.At, b.At) })
	if r.recovery != nil {
		broken := *r.recovery
		out.Recovery = &broken
	}
	for _, s := range r.stages {
		out.Stages = append(out.Stages, s.ended(out.Seconds))
	}
	slices.SortStableFunc(out.Stages, func(a, b Stage) int { return cmp.Compare(a.Start, b.Start) })
	out.ignoreUnreachablePolls()
	out.Outages = outages(out.Samples)
	out.measureRecovery()
	out.attribute()
	out.judge()
	return out
}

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
