package live

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/plan"
	"github.com/slipway/slipway/internal/ui/look"
)

const (
	progressEvery = 5 * time.Second  // a line of progress of one stage, at most
	slowEvery     = time.Minute      // the same, once the stage has run for minutes
	signEvery     = 30 * time.Second // a sign of life, from work of which nobody knows how much is left
	waitingEvery  = 15 * time.Second // the same condition told again
	waitingWorth  = 10 * time.Second // how long a minor condition must be waited for to be told
	stageWorth    = 2 * time.Second  // how long a stage outside the steps must take to be told
)

// longestReason is how many characters a line has of why a condition is not met. The error at the end has them all.
const longestReason = 160

// lineFeed writes lines, for logs and dumb terminals: the beginning and the end of each step, and now and then its
// progress. Their number does not grow with that of the machines.
type lineFeed struct {
	*record
	look.Stream
	now     func() time.Time
	steps   int // that are running; one may run the steps of another operation
	changed int // in the running step
	told    map[string]time.Time
	failed  map[*stage]bool // that were said to have failed
	wrote   time.Time       // the last line
	clock   *time.Timer     // of [lineFeed.breakSilences]; nil if it does not run
}

func newLineFeed(s look.Stream, c Options, now func() time.Time) *lineFeed {
	return &lineFeed{
		record: &record{track: newTracker(c.Nodes, now())}, Stream: s, now: now, wrote: now(),
		told: map[string]time.Time{}, failed: map[*stage]bool{},
	}
}

func (f *lineFeed) Emit(e event.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now, warnings := f.now(), len(f.track.warnings)
	s := f.track.take(e, now)
	if e.Stage == "" && s.name != "" {
		e.Subject = "" // it serves as the stage
	}
	switch e.Kind {
	case event.Step:
		f.steps, f.changed = f.steps+1, 0
		f.write(now, f.Bold.Render(f.track.planStep)+" ("+look.OneLine(joined(plan.Names(e.Nodes), e.Message))+")")
	case event.StepDone:
		text := fmt.Sprintf("step %d of %d: %s in %s", e.Done, e.Total, f.Good.Render("done"), look.Seconds(e.Seconds))
		if f.changed > 0 {
			text += ", " + look.Plural(f.changed, "change")
		}
		f.steps, f.changed = f.steps-1, 0
		f.write(now, text)
	case event.Warning:
		if len(f.track.warnings) > warnings {
			f.write(now, f.Warn.Bold(true).Render("WARNING: ")+joined(e.Node, joined(look.OneLine(e.Subject), look.Clean(e.Message))))
		}
	default:
		if text := f.text(e, s, now); text != "" {
			f.writeAbout(now, s, text)
		}
	}
}

// write writes a line. Further lines of text stand under its first.
func (f *lineFeed) write(now time.Time, text string) {
	head := now.Format(time.TimeOnly) + "  "
	text = strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", len(head)+2))
	_, _ = io.WriteString(look.NewSafeWriter(f.W), f.Dim.Render(head)+text+"\n") // stderr is gone
	f.wrote = now
}

func (f *lineFeed) writeAbout(now time.Time, s *stage, text string) {
	indent := ""
	if f.steps > 0 {
		indent = "  "
	}
	s.announced = true
	f.write(now, indent+joined(strings.TrimSpace(s.node+" "+s.name), text))
}

// breakSilences calls [lineFeed.breakSilence] each second, until the feed is closed.
func (f *lineFeed) breakSilences() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.clock = time.AfterFunc(time.Second, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.clock != nil {
			f.breakSilence()
			f.clock.Reset(time.Second)
		}
	})
}

// breakSilence says how long the newest running stage has taken, if no line has come for a while. Some work, such as a
// defragmentation, cannot tell how far it is. The caller must hold f.mu.
func (f *lineFeed) breakSilence() {
	var newest *stage
	for _, s := range f.track.cluster.stages {
		if s.told && s.ended.IsZero() && (newest == nil || s.began.After(newest.began)) {
			newest = s
		}
	}
	switch now := f.now(); {
	case newest == nil:
	case f.steps == 0 && !newest.announced && newest.took(now) >= stageWorth:
		f.writeAbout(now, newest, f.Dim.Render("started"))
	case now.Sub(f.wrote) > pause(newest, now)+time.Second && newest.took(now) >= stageWorth:
		f.writeAbout(now, newest, f.Dim.Render("running for "+look.Duration(newest.took(now))))
	}
}

// pause returns the time between two lines of progress. It grows while s runs.
func pause(s *stage, now time.Time) time.Duration {
	return min(max(progressEvery, s.took(now)/3), slowEvery)
}

func (f *lineFeed) Close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.clock != nil {
		f.clock.Stop()
		f.clock = nil
	}
}

// text returns what a line says of e, which is about s. It is "" if e is not worth a line.
func (f *lineFeed) text(e event.Event, s *stage, now time.Time) string {
	subject, message := look.OneLine(e.Subject), look.Clean(e.Message)
	again := f.failed[s]
	f.failed[s] = e.Kind == event.Failed
	switch e.Kind {
	case event.Changed:
		if f.changed++; !e.Minor {
			return subject + " " + cmp.Or(message, "changed")
		}
	case event.Progress:
		return f.progress(e, s, now)
	case event.Waiting:
		if (!e.Minor || s.took(now) >= waitingWorth) && f.due(s.name+"\x00"+subject, waitingEvery, now) {
			return f.Warn.Render("waiting: ") + joined(subject, f.TrimEnd(look.OneLine(message), longestReason))
		}
	case event.Failed:
		if !again { // first the machine says so, then whoever asked it. The error at the end says why
			return f.Bad.Render("FAILED") + strings.TrimRight(" "+subject, " ") + " after " + look.Duration(s.took(now))
		}
	case event.Done:
		if subject == "" && message != "" && s.took(now) == 0 { // its beginning was not told
			return message
		}
		if subject == "" && (message != "" || f.steps == 0 && s.node == "" && s.announced) {
			return strings.TrimSuffix(f.Good.Render("done")+" in "+look.Duration(s.took(now))+", "+message, ", ")
		}
	}
	return ""
}

// progress returns a line for one of the nodes of a stage, now and then.
func (f *lineFeed) progress(e event.Event, s *stage, now time.Time) string {
	every := pause(s, now)
	if e.Total == 0 && !e.Items {
		every = signEvery
	}
	if s.took(now) < every || e.Total == 0 && !e.Items && e.Message == "" || !f.due(s.name, every, now) {
		return ""
	}
	subject := look.OneLine(e.Subject)
	if e.Items && e.Total == 0 {
		return soFar(subject, e.Done)
	}
	return strings.TrimSpace(cmp.Or(subject, look.Clean(e.Message)) + "  " + told(&s.progress, now))
}

// due reports whether key was last told at least every ago, and notes that it is told now.
func (f *lineFeed) due(key string, every time.Duration, now time.Time) bool {
	if last, ok := f.told[key]; ok && now.Sub(last) < every {
		return false
	}
	f.told[key] = now
	return true
}

// told is progress in words: "43%  210/480 MB  38 MB/s".
func told(p *progress, now time.Time) string {
	done, total := p.sum()
	if total <= 0 {
		return ""
	}
	text := fmt.Sprintf("%d%%  %s", min(done, total)*100/total, p.amount(done, total))
	if rate := p.rate(now); p.isBytes(total) && rate > 0 {
		text += "  " + look.Bytes(rate) + "/s"
	}
	return text
}
