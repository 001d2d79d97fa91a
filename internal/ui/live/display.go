package live

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/base/exit"
	"github.com/slipway/slipway/internal/ui/look"
)

// frameEvery is how often the live display moves: often enough for a spinner to turn smoothly.
const frameEvery = 100 * time.Millisecond

// liveFeed redraws the progress in place on a terminal. Events only update its state. A separate goroutine draws, so a
// slow terminal does not block Emit.
type liveFeed struct {
	*record
	look.Stream
	course  Options
	screen  screen
	paused  bool // guarded by drawing, as screen is
	drawing sync.Mutex
	stop    chan struct{}
	done    chan struct{}
	once    sync.Once
}

func newLiveFeed(s look.Stream, c Options) *liveFeed {
	f := &liveFeed{
		record: newRecord(c), Stream: s, course: c, screen: screen{w: s.W},
		stop: make(chan struct{}), done: make(chan struct{}),
	}
	go func() {
		defer exit.OnPanic()
		f.draw()
	}()
	return f
}

func (f *liveFeed) Emit(e event.Event) { f.record.Emit(e) }

func (f *liveFeed) draw() {
	defer close(f.done)
	tick := time.NewTicker(frameEvery)
	defer tick.Stop()
	for step := 0; ; step++ {
		width, height := f.Size()
		f.mu.Lock()
		v := view{Look: f.Look, tracker: f.track, title: f.course.Title, now: time.Now(),
			width: width - 1, height: height - 1, step: step}
		lines := v.frame()
		f.mu.Unlock()
		f.drawing.Lock()
		if !f.paused {
			f.screen.show(lines, width)
		}
		f.drawing.Unlock()
		select {
		case <-tick.C:
		case <-f.stop:
			f.settle(width)
			return
		}
	}
}

// Pause erases the display. After resume it is drawn below whatever was written in between.
func (f *liveFeed) Pause() (resume func()) {
	f.drawing.Lock()
	defer f.drawing.Unlock()
	width, _ := f.Size()
	f.screen.show(nil, width)
	f.paused = true
	return func() {
		f.drawing.Lock()
		defer f.drawing.Unlock()
		f.paused = false
	}
}

// settle replaces the moving picture by what is worth keeping.
func (f *liveFeed) settle(width int) {
	f.drawing.Lock()
	defer f.drawing.Unlock()
	f.mu.Lock()
	defer f.mu.Unlock()
	v := view{Look: f.Look, tracker: f.track, title: f.course.Title, now: time.Now(), width: width - 1, over: true}
	if f.course.Query || f.course.HasSteps && f.track.planStep == "" {
		f.screen.show(v.warnings(len(f.track.warnings)), width)
		return
	}
	f.screen.show(v.frame(), width)
}

func (f *liveFeed) Close() {
	f.once.Do(func() { close(f.stop) })
	<-f.done
}

// Board is a region of a terminal that is redrawn in place, as by watch(1).
type Board struct {
	stream look.Stream
	screen screen
}

// NewBoard returns an empty [Board] that draws on s.
func NewBoard(s look.Stream) *Board { return &Board{s, screen{w: s.W}} }

// Show replaces the previous text with text, truncated to the terminal's size. If the stream is not a terminal, Show
// appends the whole text.
func (b *Board) Show(text string) error {
	var tamed strings.Builder
	if _, err := io.WriteString(look.NewSafeWriter(&tamed), text); err != nil {
		return err
	}
	if b.stream.Terminal == nil {
		_, err := fmt.Fprintln(b.stream.W, tamed.String())
		return err
	}
	width, height := b.stream.Size()
	lines := strings.Split(strings.TrimRight(tamed.String(), "\n"), "\n")
	if fit := max(1, height-2); len(lines) > fit+1 {
		lines = append(lines[:fit], ansi.ResetStyle+b.stream.Dim.Render(fmt.Sprintf("%d more lines need a larger window", len(lines)-fit)))
	}
	for i, line := range lines {
		lines[i] = ansi.Truncate(line, width-1, b.stream.Cut)
	}
	b.screen.show(lines, width)
	return nil
}

// screen redraws a block of lines at the end of a terminal's output.
//
// It is less than a terminal library on purpose. Those put the terminal into raw mode, hide the
// cursor, or ask the terminal questions (bubbletea does so before main, and waits five seconds on
// terminals that do not answer), all of which must be undone, and is not after a SIGKILL. Lines that are
// only written need no undoing.
type screen struct {
	w    io.Writer
	last []string
}

// Synchronized output: the terminal shows the frame at once or, not knowing the mode, ignores it.
const (
	beginFrame = "\x1b[?2026h"
	endFrame   = "\x1b[?2026l"
	eraseRight = "\x1b[K"
	eraseBelow = "\x1b[J"
)

// show draws lines, each narrower than width, in place of those shown before; the cursor ends below them.
// Write errors are dropped: a terminal that has gone away is no reason to stop the work.
func (s *screen) show(lines []string, width int) {
	var b strings.Builder
	b.WriteString(beginFrame + "\r")
	if up := s.rows(width); up > 0 {
		b.WriteString("\x1b[" + strconv.Itoa(up) + "A")
	}
	reflowed := s.rows(width) != len(s.last)
	for i, line := range lines {
		// Lines that stay are stepped over: it spares slow connections.
		if reflowed || i >= len(s.last) || s.last[i] != line {
			b.WriteString(line + eraseRight)
		}
		b.WriteString("\r\n")
	}
	b.WriteString(eraseBelow + endFrame)
	s.last = lines
	_, _ = io.WriteString(s.w, b.String())
}

// rows is how many rows the last lines take, which is more than one each where the terminal
// has been made narrower since.
func (s *screen) rows(width int) int {
	n := 0
	for _, line := range s.last {
		n += 1 + max(0, ansi.StringWidth(line)-1)/max(1, width)
	}
	return n
}
