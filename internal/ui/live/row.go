package live

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/ui/look"
)

// clusterRows are the stages of the cluster as a whole that run or have failed.
func (v view) clusterRows() []string {
	var out []string
	for _, s := range v.cluster.stages {
		// A stage that nodes are at, each in its row, has a row of its own only if there is more to say.
		if len(v.named(s.name)) > 1 && s.subject == "" && s.wait() == "" {
			continue
		}
		if s.running() || s.failed {
			out = append(out, v.line(s, v.Pad(s.name, v.nameWidth()+2+v.stageWidth())))
		}
	}
	return out
}

// row is one node: its mark, name, stage, what is in hand, and the time the stage has taken.
func (v view) row(l *lane) string {
	name := v.Bold.Render(v.Pad(l.node, v.nameWidth()))
	s := l.current()
	if s == nil {
		return " " + v.Dim.Render(v.Idle) + " " + name
	}
	if v.over {
		return v.spread(" "+v.mark(s)+" "+name+"  "+v.outcome(l, s), v.Dim.Render(look.Duration(v.laneTook(l))))
	}
	return v.line(s, name+"  "+v.Pad(s.name, v.stageWidth()))
}

// line is a stage under way, led by what it is.
func (v view) line(s *stage, what string) string {
	took := look.Duration(s.took(v.now))
	left := " " + v.mark(s) + " " + what + "  "
	return v.spread(left+v.detail(s, v.width-ansi.StringWidth(left)-8), v.Dim.Render(took))
}

func (v view) mark(s *stage) string {
	switch {
	case s.failed:
		return v.Bad.Render(v.Fail)
	case !s.ended.IsZero():
		return v.Good.Render(v.OK)
	case v.over: // it was stopped half way
		return v.Warn.Render(v.Idle)
	case s.wait() != "":
		return v.Warn.Render(v.turn())
	}
	return v.Accent.Render(v.turn())
}

// detail says in width columns what a stage has in hand.
func (v view) detail(s *stage, width int) string {
	if s.failed {
		return v.Bad.Render(v.Trim(s.message, width))
	}
	if !s.ended.IsZero() {
		if s.changed > 0 {
			return v.Dim.Render(v.Trim(fmt.Sprintf("%d changed", s.changed), width))
		}
		return ""
	}
	if wait := s.wait(); wait != "" {
		return v.Warn.Render(v.Trim("waiting: "+wait, width))
	}
	if done, total := s.sum(); total > 0 && done < total {
		return v.gauge(s, done, total, width)
	}
	return v.Dim.Render(v.Trim(s.subject, width))
}

// outcome is what remains to be said of a node when all is over.
func (v view) outcome(l *lane, s *stage) string {
	switch {
	case s.failed:
		return v.Bad.Render(joined(s.name, s.message))
	case s.ended.IsZero():
		return v.Warn.Render("stopped in " + s.name)
	}
	changed := 0
	for _, s := range l.stages {
		changed += s.changed
	}
	if changed == 0 {
		return v.Dim.Render("as it should be")
	}
	return fmt.Sprintf("%d changed", changed)
}

// laneTook is the time from a node's first stage to its last.
func (v view) laneTook(l *lane) time.Duration {
	var end time.Time
	for _, s := range l.stages {
		if e := s.began.Add(s.took(v.now)); e.After(end) {
			end = e
		}
	}
	return end.Sub(l.stages[0].began)
}

func (v view) nameWidth() int {
	w := 4
	for _, l := range v.lanes {
		w = max(w, ansi.StringWidth(l.node))
	}
	return min(w, max(8, v.width/5))
}

func (v view) stageWidth() int {
	w := 8
	for _, l := range v.lanes {
		for _, s := range l.stages {
			w = max(w, ansi.StringWidth(s.name))
		}
	}
	return min(w, max(8, v.width/5))
}

// pick chooses n of the lanes when not all fit: those that say most, failures first.
func pick(lanes []*lane, n int) []*lane {
	if len(lanes) <= n {
		return lanes
	}
	n = max(0, n-1) // one line says how many are left out
	byWeight := slices.Clone(lanes)
	slices.SortStableFunc(byWeight, func(a, b *lane) int { return a.weight() - b.weight() })
	return byWeight[:n]
}

// countHidden says how many of the lanes that are not shown are in each state.
func countHidden(all, shown []*lane) string {
	counts := map[int]int{}
	for _, l := range all {
		if !slices.Contains(shown, l) {
			counts[l.weight()]++
		}
	}
	var out []string
	for weight, state := range []string{"failed", "at work", "done", "waiting"} {
		if counts[weight] > 0 {
			out = append(out, fmt.Sprint(counts[weight], " ", state))
		}
	}
	return strings.Join(out, ", ")
}

// weight is lowest for what a reader should see first.
func (l *lane) weight() int {
	s := l.current()
	switch {
	case s == nil:
		return 3
	case s.failed:
		return 0
	case s.running():
		return 1
	}
	return 2
}
