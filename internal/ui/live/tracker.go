package live

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

// tracker builds the state of each node and stage from events. It uses arrival times, because the nodes' clocks may be
// wrong. It is not safe for concurrent use.
type tracker struct {
	began    time.Time
	lanes    []*lane // nodes in the order given, then in order of appearance
	cluster  *lane   // what happens to no node alone
	stages   []string
	warnings []notice
	planStep string // the running step of the plan, as "step 3 of 12: workers"; "" before the first
}

// lane is what happens on one node.
type lane struct {
	node   string
	stages []*stage
	last   *stage // of the latest event
}

// stage is one stage on one node, or on the cluster as a whole.
type stage struct {
	name         string
	node         string
	began, ended time.Time // ended is zero while it runs
	told         bool      // its beginning was told, so its end will be
	failed       bool
	subject      string   // in hand, "" for none
	message      string   // what failed
	waits        []notice // conditions that it waits for, by subject, latest last
	waiting      bool     // nothing has moved since the latest of them
	changed      int
	announced    bool // a line of the log has said that it runs
	progress
}

// notice is a warning about a node, or a condition and why it is not met.
type notice struct{ about, text string }

func newTracker(nodes []string, now time.Time) *tracker {
	t := &tracker{began: now, cluster: &lane{}}
	for _, n := range nodes {
		t.lanes = append(t.lanes, &lane{node: n})
	}
	return t
}

func (t *tracker) lane(node string) *lane {
	if node == "" {
		return t.cluster
	}
	for _, l := range t.lanes {
		if l.node == node {
			return l
		}
	}
	l := &lane{node: node}
	t.lanes = append(t.lanes, l)
	return l
}

// stage finds or makes the stage of that name.
func (t *tracker) stage(node, name string, now time.Time) *stage {
	l := t.lane(node)
	for _, s := range l.stages {
		if s.name == name {
			l.last = s
			return s
		}
	}
	s := &stage{name: name, node: node, began: now}
	l.stages, l.last = append(l.stages, s), s
	if !slices.Contains(t.stages, name) {
		t.stages = append(t.stages, name)
	}
	return s
}

// named lists the stages of that name on all lanes.
func (t *tracker) named(name string) []*stage {
	var out []*stage
	for _, l := range append([]*lane{t.cluster}, t.lanes...) {
		for _, s := range l.stages {
			if s.name == name {
				out = append(out, s)
			}
		}
	}
	return out
}

// take adds e to the picture and returns the stage that it is about.
func (t *tracker) take(e event.Event, now time.Time) *stage {
	if e.Kind == event.Step {
		t.planStep = fmt.Sprintf("step %d of %d: %s", e.Done, e.Total, look.OneLine(e.Subject))
		return &stage{began: now, ended: now}
	}
	if e.Kind == event.StepDone {
		return &stage{began: now, ended: now}
	}
	if e.Kind == event.Warning {
		n := notice{e.Node, look.OneLine(joined(e.Subject, e.Message))}
		if !slices.Contains(t.warnings, n) {
			t.warnings = append(t.warnings, n)
		}
	}
	if e.Stage == "" {
		// Work without stages, such as building a bundle: its subjects are what there is to follow.
		// What is changed or warned of in passing is no such work.
		if e.Kind == event.Changed || e.Kind == event.Warning {
			return &stage{node: e.Node, began: now, ended: now}
		}
		e.Stage, e.Subject = look.OneLine(e.Subject), ""
	}
	s := t.stage(e.Node, e.Stage, now)
	s.take(e, now)
	if e.Node == "" && e.Kind == event.Done && e.Subject == "" {
		t.endOnNodes(s.name, now)
	}
	return s
}

// endOnNodes ends the stage on the nodes that did not tell its end themselves.
func (t *tracker) endOnNodes(name string, now time.Time) {
	for _, l := range t.lanes {
		for _, s := range l.stages {
			if s.name == name && s.running() {
				s.end(now)
			}
		}
	}
}

// current is the stage to show for a node: what failed, else what runs, else what ended last.
func (l *lane) current() *stage {
	var running *stage
	for _, s := range l.stages {
		if s.failed {
			return s
		}
		if s.running() {
			running = s
		}
	}
	if running != nil && l.last != nil && !l.last.running() {
		return running
	}
	return l.last
}

func joined(subject, message string) string {
	if subject == "" || message == "" {
		return subject + message
	}
	return subject + ": " + message
}

// take adds an event of this stage.
func (s *stage) take(e event.Event, now time.Time) {
	whole := e.Subject == ""
	if s.failed || !s.ended.IsZero() && !s.told {
		switch e.Kind {
		case event.Started, event.Progress, event.Changed, event.Waiting: // it goes on, or is tried again
			s.failed, s.ended = false, time.Time{}
		}
	}
	switch e.Kind {
	case event.Started:
		if whole && !s.ended.IsZero() { // it is gone through again
			*s = stage{name: s.name, node: s.node, began: now, changed: s.changed}
		}
		s.told = s.told || whole
		s.turnTo(e)
	case event.Progress:
		s.turnTo(e)
		s.progress.take(e, now)
	case event.Changed:
		s.changed++
		s.turnTo(e)
		if e.Total > 0 { // the how manieth change of the stage it is
			s.progress.take(event.Event{Done: e.Done, Total: e.Total}, now)
		}
	case event.Waiting:
		s.unwait(e)
		s.waits, s.waiting = append(s.waits, notice{look.OneLine(e.Subject), look.OneLine(e.Message)}), true
	case event.Failed:
		s.failed, s.ended, s.message = true, now, look.OneLine(joined(e.Subject, e.Message))
	case event.Done:
		s.unwait(e)
		if whole {
			s.end(now)
			return
		}
		s.finish(e.Subject)
		s.waiting = len(s.waits) > 0
		if !s.told && !s.waiting { // no one will tell its end
			s.ended = now
		}
	}
}

func (s *stage) end(now time.Time) {
	s.ended, s.failed, s.subject, s.waits, s.waiting = now, false, "", nil, false
}

// turnTo makes the subject of e what is in hand.
func (s *stage) turnTo(e event.Event) {
	s.unwait(e)
	s.subject, s.waiting = look.OneLine(cmp.Or(e.Subject, e.Message)), false
}

func (s *stage) unwait(e event.Event) {
	subject := look.OneLine(e.Subject)
	s.waits = slices.DeleteFunc(s.waits, func(n notice) bool { return n.about == subject })
}

// wait is the condition to show, "" when the stage moves.
func (s *stage) wait() string {
	if !s.waiting || len(s.waits) == 0 {
		return ""
	}
	n := s.waits[len(s.waits)-1]
	return joined(n.about, n.text)
}

// reason is the part of [stage.wait] that says most.
func (s *stage) reason() string {
	n := s.waits[len(s.waits)-1]
	return cmp.Or(n.text, n.about)
}

func (s *stage) running() bool { return s.ended.IsZero() && !s.failed }

func (s *stage) took(now time.Time) time.Duration {
	if s.ended.IsZero() {
		return now.Sub(s.began)
	}
	return s.ended.Sub(s.began)
}

// StageTime is how long one stage took from its first node's start to its last node's end.
type StageTime struct {
	Stage   string  `json:"stage"`
	Start   float64 `json:"start"`             // seconds after the feed started
	Seconds float64 `json:"seconds"`           // from the first start to the last end
	Nodes   int     `json:"nodes"`             // 0 for a stage of the cluster as a whole
	Slowest string  `json:"slowest,omitempty"` // name of the node that took longest
	Longest float64 `json:"longest,omitempty"` // seconds on the slowest node
	Failed  bool    `json:"failed,omitempty"`
}

func (t *tracker) times(now time.Time) []StageTime {
	var out []StageTime
	for _, name := range t.stages {
		if name == "" {
			continue
		}
		out = append(out, t.timeOf(name, now))
	}
	slices.SortStableFunc(out, func(a, b StageTime) int {
		switch {
		case a.Start < b.Start:
			return -1
		case a.Start > b.Start:
			return 1
		}
		return 0
	})
	return out
}

func (t *tracker) timeOf(name string, now time.Time) StageTime {
	st := StageTime{Stage: name}
	var first, last time.Time
	for _, s := range t.named(name) {
		end := s.began.Add(s.took(now))
		if first.IsZero() || s.began.Before(first) {
			first = s.began
		}
		if end.After(last) {
			last = end
		}
		st.Failed = st.Failed || s.failed
		if s.node == "" {
			continue
		}
		st.Nodes++
		if d := s.took(now).Seconds(); d > st.Longest {
			st.Slowest, st.Longest = s.node, d
		}
	}
	st.Start, st.Seconds = first.Sub(t.began).Seconds(), last.Sub(first).Seconds()
	return st
}

// axis is the width of the time axis in columns.
const axis = 28

// TimeTable returns a chart of the stages' durations. Each stage is a bar on a shared time axis.
// elapsed is the duration of the whole command, which may end after its last stage.
func TimeTable(times []StageTime, elapsed time.Duration) string {
	total, name := elapsed.Seconds(), len("total")
	for _, t := range times {
		total = max(total, t.Start+t.Seconds)
		name = max(name, len(t.Stage))
	}
	var b strings.Builder
	for _, t := range times {
		line := fmt.Sprintf("%-*s  %7s  %s", name, t.Stage, look.Seconds(t.Seconds), span(t, total))
		if t.Nodes > 1 && t.Longest >= 1 {
			line += fmt.Sprintf("  %s, longest %s %s", look.Plural(t.Nodes, "node"), t.Slowest, look.Seconds(t.Longest))
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	fmt.Fprintf(&b, "%-*s  %7s\n", name, "total", look.Seconds(total))
	return b.String()
}

// span is the stage's bar at its place on the axis.
func span(t StageTime, total float64) string {
	if total <= 0 {
		total = 1
	}
	from := min(axis-1, int(t.Start/total*axis))
	width := min(axis-from, max(1, int(t.Seconds/total*axis+0.5)))
	return strings.Repeat(" ", from) + strings.Repeat("=", width) + strings.Repeat(" ", axis-from-width)
}
