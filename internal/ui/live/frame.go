package live

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

// The smallest terminal that gets a live display.
const (
	minWidth  = 50
	minHeight = 10
)

// view is a tracker's picture at one moment: a pure function of its fields.
type view struct {
	look.Look
	*tracker
	title         string
	now           time.Time
	width, height int // of the frame; height 0 is as high as it takes
	step          int // of the spinner
	over          bool
}

// frame is the whole picture: title, finished stages, rows, warnings.
func (v view) frame() []string {
	head := v.heading()
	strip := v.strip()
	cluster := v.clusterRows()
	warnings := v.warnings(3)
	rows := v.lanes
	if v.over {
		warnings = v.warnings(len(v.tracker.warnings))
	}
	if v.height > 0 {
		// What must give when the terminal is low: finished stages, then warnings, then idle nodes.
		fixed := len(head) + len(cluster) + 2
		if over := fixed + len(strip) + len(warnings) + len(rows) - v.height; over > 0 {
			strip = strip[min(len(strip), over):]
		}
		if over := fixed + len(strip) + len(warnings) + len(rows) - v.height; over > 0 && len(warnings) > 1 {
			warnings = warnings[len(warnings)-1:]
		}
		rows = pick(rows, v.height-fixed-len(strip)-len(warnings))
	}
	out := append(head, strip...)
	if len(cluster) > 0 {
		out = append(append(out, ""), cluster...)
	}
	if len(rows) > 0 {
		out = append(out, "")
	}
	for _, l := range rows {
		out = append(out, v.row(l))
	}
	if hidden := len(v.lanes) - len(rows); hidden > 0 {
		out = append(out, v.Dim.Render(fmt.Sprintf("   %s and %s more: %s", v.Cut, look.Plural(hidden, "node"), countHidden(v.lanes, rows))))
	}
	out = append(out, warnings...)
	if v.height > 0 && len(out) > v.height {
		out = out[:v.height]
	}
	for i := range out {
		out[i] = strings.TrimRight(ansi.Truncate(out[i], v.width, ""), " ")
	}
	return out
}

// heading is the title with what is going on and the time since the beginning.
func (v view) heading() []string {
	running, failed := 0, 0
	for _, l := range append([]*lane{v.cluster}, v.lanes...) {
		switch s := l.current(); {
		case s == nil:
		case s.failed:
			failed++
		case s.running():
			running++
		}
	}
	mark, text := v.Accent.Render(v.turn()), v.Bold.Render(v.title)
	switch {
	case failed > 0:
		mark = v.Bad.Render(v.Fail)
	case v.over && running > 0:
		mark = v.Warn.Render(v.Idle)
		text += v.Warn.Render("  stopped")
	case v.over:
		mark = v.Good.Render(v.OK)
	}
	if v.planStep != "" && !v.over {
		text += v.Dim.Render("  " + v.planStep)
	}
	return []string{v.spread(" "+mark+" "+text, v.Dim.Render(look.Duration(v.now.Sub(v.began))))}
}

// strip is the finished stages with their durations, as few lines as they fit on.
func (v view) strip() []string {
	var lines []string
	line := "  "
	for _, st := range v.times(v.now) {
		if !v.finished(st.Stage) {
			continue
		}
		item := " " + v.Good.Render(v.OK) + " " + st.Stage + " " + v.Dim.Render(look.Duration(time.Duration(st.Seconds*float64(time.Second)))) + " "
		if ansi.StringWidth(line)+ansi.StringWidth(item) > v.width && line != "  " {
			lines, line = append(lines, strings.TrimRight(line, " ")), "  "
		}
		line += item
	}
	if line != "  " {
		lines = append(lines, strings.TrimRight(line, " "))
	}
	return lines
}

// finished reports whether a stage has ended well. While nodes are still at an earlier one, more of them
// are to come to it, so it has not.
func (v view) finished(name string) bool {
	onNodes := false
	for _, s := range v.named(name) {
		if s.ended.IsZero() || s.failed {
			return false
		}
		onNodes = onNodes || s.node != ""
	}
	for _, earlier := range v.stages[:slices.Index(v.stages, name)] {
		for _, s := range v.named(earlier) {
			if onNodes && s.node != "" && (s.ended.IsZero() || s.failed) {
				return false
			}
		}
	}
	return true
}

// warnings is the last n of them.
func (v view) warnings(n int) []string {
	var out []string
	all := v.tracker.warnings
	if hidden := len(all) - n; hidden > 0 {
		out = append(out, "", v.Dim.Render(fmt.Sprintf("   %s earlier", look.Plural(hidden, "warning"))))
		all = all[hidden:]
	} else if len(all) > 0 {
		out = append(out, "")
	}
	for _, w := range all {
		text := w.text
		if w.about != "" {
			text = w.about + ": " + text
		}
		prefix := " " + v.Warn.Bold(true).Render(v.Alert) + " "
		for i, line := range strings.Split(ansi.Hardwrap(look.Wrap(text, max(20, v.width-3)), max(20, v.width-3), true), "\n") {
			if i > 0 {
				prefix = "   "
			}
			out = append(out, prefix+v.Warn.Render(line))
		}
	}
	return out
}

func (v view) turn() string { return v.Spinner[v.step%len(v.Spinner)] }

// spread puts right at the end of the line that left begins.
func (v view) spread(left, right string) string {
	room := v.width - ansi.StringWidth(right) - 1
	if ansi.StringWidth(left) > room {
		left = ansi.Truncate(left, room, v.Cut)
	}
	return left + strings.Repeat(" ", max(0, room-ansi.StringWidth(left))) + " " + right
}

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
		return v.Bad.Render(v.TrimEnd(s.message, width))
	}
	if !s.ended.IsZero() {
		if s.changed > 0 {
			return v.Dim.Render(v.Trim(fmt.Sprintf("%d changed", s.changed), width))
		}
		return ""
	}
	if wait := s.wait(); wait != "" {
		if text := "waiting: " + wait; len(text) <= width {
			return v.Warn.Render(text)
		}
		return v.Warn.Render(v.TrimEnd("waiting: "+s.reason(), width))
	}
	if done, total := s.sum(); total > 0 && done < total {
		return v.gauge(s, done, total, width)
	}
	if open := s.subjects[s.subject]; s.items && open.total == 0 && open.done > 0 {
		return v.Trim(soFar(s.subject, open.done), width)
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
		return v.Dim.Render("nothing changed")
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

// progress adds up the progress of a stage from that of its subjects, of which several may be under way.
type progress struct {
	subjects map[string]extent // "" is the stage itself
	since    time.Time         // when bytes were first told of
	moved    int64             // bytes since then
	items    bool              // the last event has counted things
}

type extent struct{ done, total int64 }

func (p *progress) take(e event.Event, now time.Time) {
	if p.subjects == nil {
		p.subjects = map[string]extent{}
	}
	if p.items = e.Items; p.isBytes(e.Total) {
		if p.since.IsZero() {
			p.since, p.moved = now, -e.Done // what was there before counts for nothing
		}
		p.moved += max(0, e.Done-p.subjects[e.Subject].done)
	}
	p.subjects[e.Subject] = extent{e.Done, e.Total}
}

func (p *progress) isBytes(total int64) bool { return !p.items && look.IsBytes(total) }

// amount is like [look.Amount], but knows large numbers of things.
func (p *progress) amount(done, total int64) string {
	if p.items {
		return fmt.Sprintf("%d/%d", done, total)
	}
	return look.Amount(done, total)
}

func (p *progress) finish(subject string) { delete(p.subjects, subject) }

// sum is what to show; total is 0 when there is nothing to show. Bytes of the stage as a whole come
// first, then its subjects under way, then a count of the whole.
func (p *progress) sum() (done, total int64) {
	whole := p.subjects[""]
	if p.isBytes(whole.total) {
		return whole.done, whole.total
	}
	for name, s := range p.subjects {
		if name != "" && s.done < s.total {
			done, total = done+s.done, total+s.total
		}
	}
	if total > 0 {
		return done, total
	}
	return whole.done, whole.total
}

// rate is bytes per second, 0 until it can be told.
func (p *progress) rate(now time.Time) int64 {
	if d := now.Sub(p.since); !p.since.IsZero() && d >= time.Second {
		return int64(float64(max(0, p.moved)) / d.Seconds())
	}
	return 0
}

// soFar describes a count without a known end.
func soFar(subject string, done int64) string {
	return strings.TrimSpace(fmt.Sprintf("%s  %d so far", subject, done))
}

// figures is the width of the numbers beside a progress bar, so that the bars of all rows align.
const figures = 30

// gauge returns a progress bar with its numbers, and the subject if there is room.
func (v view) gauge(s *stage, done, total int64, width int) string {
	room, longest := figures, 24
	numbers := fmt.Sprintf("%3d%%  %s", min(done, total)*100/total, s.amount(done, total))
	if !s.isBytes(total) { // what is counted says more by its subject than by a bar
		numbers, longest = s.amount(done, total), 8
		room = 2*len(fmt.Sprint(total)) + 1
	} else if rate := s.rate(v.now); rate > 0 {
		numbers += "  " + look.Bytes(rate) + "/s"
	}
	bar := min(longest, width-room-1)
	if bar < 6 {
		return v.Trim(strings.TrimSpace(numbers), width)
	}
	out := v.ProgressBar(done, total, bar) + " " + numbers
	if left := width - bar - 1 - room - 2; left >= 16 && s.subject != "" {
		out += strings.Repeat(" ", max(0, room-len(numbers))+2) + v.Dim.Render(v.Trim(s.subject, left))
	}
	return out
}
