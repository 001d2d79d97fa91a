package live

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/ui/look"
)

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

// TimeTable returns a chart of the stages' durations, styled for s. Each stage is a bar on a shared time axis.
func TimeTable(s look.Stream, times []StageTime) string {
	total, name := 0.0, len("total")
	for _, t := range times {
		total = max(total, t.Start+t.Seconds)
		name = max(name, len(t.Stage))
	}
	var b strings.Builder
	b.WriteString(s.Bold.Render("Where the time went") + "\n")
	width, _ := s.Size()
	for _, t := range times {
		line := fmt.Sprintf("  %-*s  %7s  %s", name, t.Stage, look.Seconds(t.Seconds), span(s.Look, t, total))
		note := fmt.Sprintf("  %s, longest %s %s", look.Plural(t.Nodes, "node"), t.Slowest, look.Seconds(t.Longest))
		if t.Nodes > 1 && t.Longest >= 1 && ansi.StringWidth(line+note) < width {
			line += s.Dim.Render(note)
		}
		b.WriteString(strings.TrimRight(line, " ") + "\n")
	}
	fmt.Fprintf(&b, "  %s  %7s\n", s.Bold.Render(fmt.Sprintf("%-*s", name, "total")), look.Seconds(total))
	return b.String()
}

// span is the stage's bar at its place on the axis.
func span(l look.Look, t StageTime, total float64) string {
	if total <= 0 {
		total = 1
	}
	from := min(axis-1, int(t.Start/total*axis))
	width := min(axis-from, max(1, int(t.Seconds/total*axis+0.5)))
	style := l.Accent
	if t.Failed {
		style = l.Bad
	}
	return strings.Repeat(" ", from) + style.Render(strings.Repeat(l.BarDone, width)) + strings.Repeat(" ", axis-from-width)
}
