// Package live shows a command's progress events: as a live display on a terminal, as log lines, or as JSON.
package live

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

// Options configures a progress [Feed]: its title, its nodes and how much it shows.
type Options struct {
	Title string   // "apply prod"
	Nodes []string // in the order to show; others are added as they appear
	// Query is set for a command whose result is a document, such as plan or status. The live display then leaves only
	// warnings behind, and JSON events go to stderr.
	Query bool
	Quiet bool // only warnings are shown
}

// Feed is an [event.Sink] that displays progress. Emit is safe for concurrent use, and does not wait for the live
// display to be drawn.
type Feed interface {
	event.Sink
	// Close draws the final state and stops the display. No event may be emitted afterwards. Close is idempotent.
	Close()
	// Pause stops drawing until resume is called, so that a question can be asked on the terminal.
	Pause() (resume func())
	// Times returns the duration of each stage, ordered by start. A running stage counts until now.
	Times() []StageTime
}

// New starts a progress feed on s: a live display if s is a large enough terminal, and otherwise log lines. With
// c.Quiet it prints only warnings. The caller must close the feed. It never changes the terminal's mode, so nothing
// needs restoring if the process is killed.
func New(s look.Stream, c Options) Feed {
	if c.Quiet {
		return &quietFeed{newRecord(c), s}
	}
	if w, h := s.Size(); s.Terminal != nil && w >= minWidth && h >= minHeight {
		return newLiveFeed(s, c)
	}
	f := newLineFeed(s, c, time.Now)
	f.breakSilences()
	return f
}

// NewJSON returns a feed that writes each event to w as one line of JSON. With c.Quiet it writes only warnings.
func NewJSON(w io.Writer, c Options) Feed {
	return &jsonFeed{Sink: event.NewEncoder(w), record: newRecord(c), quiet: c.Quiet}
}

// jsonFeed writes each event as one line of JSON.
type jsonFeed struct {
	event.Sink
	*record
	quiet bool
}

func (f *jsonFeed) Emit(e event.Event) {
	if e.Time.IsZero() {
		e.Time = time.Now()
	}
	f.record.Emit(e)
	if !f.quiet || e.Kind == event.Warning {
		f.Sink.Emit(e)
	}
}

func (f *jsonFeed) Close() {}

// record is a tracker behind a lock: what every Feed keeps.
type record struct {
	mu    sync.Mutex
	track *tracker
}

func newRecord(c Options) *record {
	return &record{track: newTracker(c.Nodes, time.Now())}
}

func (r *record) Emit(e event.Event) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.track.take(e, time.Now())
}

func (r *record) Times() []StageTime {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.track.times(time.Now())
}

// Pause does nothing. Only the live display redraws lines.
func (*record) Pause() (resume func()) { return func() {} }

// quietFeed writes warnings, each once, and nothing else.
type quietFeed struct {
	*record
	look.Stream
}

func (f *quietFeed) Emit(e event.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	known := len(f.track.warnings)
	f.track.take(e, time.Now())
	for _, w := range f.track.warnings[known:] {
		_, _ = io.WriteString(look.NewSafeWriter(f.W), f.Warn.Render("Warning: ")+joined(w.about, w.text)+"\n") // as with lines: stderr is gone
	}
}

func (f *quietFeed) Close() {}

const (
	progressEvery = 5 * time.Second  // a line of progress of one stage on one node, at most
	slowEvery     = time.Minute      // the same, once the stage has run for minutes
	signEvery     = 30 * time.Second // a sign of life, from work of which nobody knows how much is left
	waitingEvery  = 15 * time.Second // the same condition told again
	subjectWorth  = 2 * time.Second  // how long a subject must take for its end to be told
)

// lineFeed writes events as aligned lines, for logs and dumb terminals.
type lineFeed struct {
	*record
	look.Stream
	now     func() time.Time
	nodes   int // width of the column
	told    map[string]time.Time
	subject map[string]time.Time // begun subjects
	failed  map[string]bool      // stages that were said to have failed, by node
	wrote   time.Time            // the last line
	clock   *time.Timer          // of [lineFeed.breakSilences]; nil if it does not run
}

func newLineFeed(s look.Stream, c Options, now func() time.Time) *lineFeed {
	f := &lineFeed{
		record: &record{track: newTracker(c.Nodes, now())}, Stream: s, now: now, nodes: len("cluster"),
		told: map[string]time.Time{}, subject: map[string]time.Time{}, failed: map[string]bool{},
	}
	for _, n := range c.Nodes {
		f.nodes = min(24, max(f.nodes, len(n)))
	}
	return f
}

func (f *lineFeed) Emit(e event.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	now := f.now()
	stage := f.track.take(e, now)
	if e.Stage == "" && stage.name != "" {
		e.Subject = "" // it serves as the stage
	}
	if text := f.text(e, stage, now); text != "" {
		f.write(now, e.Node, stage, text)
	}
}

func (f *lineFeed) write(now time.Time, node string, s *stage, text string) {
	head := fmt.Sprintf("%s  %s  %-14s  ", now.Format(time.TimeOnly), f.Pad(cmp.Or(node, "cluster"), f.nodes), s.name)
	// The lines of a long message stand under its first.
	text = strings.ReplaceAll(text, "\n", "\n"+strings.Repeat(" ", len(head)))
	_, _ = io.WriteString(look.NewSafeWriter(f.W), f.Dim.Render(head[:10])+head[10:]+text+"\n")
	f.wrote = now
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
	if now := f.now(); newest != nil && now.Sub(f.wrote) > pause(newest, now)+time.Second {
		f.write(now, "", newest, f.Dim.Render("running for "+look.Duration(newest.took(now))))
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

// text is the end of the line for e, "" when it is not worth one.
func (f *lineFeed) text(e event.Event, s *stage, now time.Time) string {
	subject, message := look.OneLine(e.Subject), look.Clean(e.Message)
	key := e.Node + "\x00" + s.name + "\x00"
	again := f.failed[key]
	f.failed[key] = e.Kind == event.Failed
	switch e.Kind {
	case event.Step:
		return f.Bold.Render(f.track.planStep) + " (" + look.OneLine(joined(strings.Join(e.Nodes, ", "), e.Message)) + ")"
	case event.Started:
		if subject != "" {
			f.subject[key+subject] = now
			return ""
		}
		return f.Dim.Render(strings.TrimSpace("started " + message))
	case event.Changed:
		if message == "" {
			message = "changed"
		}
		return subject + "  " + f.Good.Render(message)
	case event.Progress:
		every := pause(s, now)
		if e.Total == 0 && !e.Items {
			every = signEvery
			if _, ok := f.told[key]; !ok {
				f.told[key] = s.began
			}
		}
		if !f.due(key, every, now) {
			return ""
		}
		if e.Items && e.Total == 0 {
			return soFar(subject, e.Done)
		}
		return strings.TrimSpace(cmp.Or(subject, message) + "  " + told(&s.progress, now))
	case event.Waiting:
		if !f.due(key+subject+message, waitingEvery, now) {
			return ""
		}
		return f.Warn.Render("waiting: ") + joined(subject, message)
	case event.Warning:
		return f.Warn.Bold(true).Render("WARNING: ") + joined(subject, message)
	case event.Failed:
		if again { // first the machine says so, then whoever asked it
			return ""
		}
		// Why is told once, in the error at the end, with what to do about it.
		return f.Bad.Render("FAILED") + strings.TrimRight(" "+subject, " ") + " after " + look.Duration(s.took(now))
	case event.Done:
		return strings.TrimSpace(f.done(subject, f.subject[key+subject], s, now) + "  " + f.Dim.Render(message))
	}
	return joined(subject, message)
}

func (f *lineFeed) done(subject string, began time.Time, s *stage, now time.Time) string {
	if subject == "" {
		text := f.Good.Render("done") + " in " + look.Duration(s.took(now))
		if s.changed > 0 {
			text += fmt.Sprintf(", %d changed", s.changed)
		}
		return text
	}
	if began.IsZero() || now.Sub(began) < subjectWorth {
		return ""
	}
	return subject + "  done in " + look.Duration(now.Sub(began))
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
