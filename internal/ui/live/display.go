package live

import (
	"sync"
	"time"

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
	if f.course.Query {
		f.screen.show(v.warnings(len(f.track.warnings)), width)
		return
	}
	f.screen.show(v.frame(), width)
}

func (f *liveFeed) Close() {
	f.once.Do(func() { close(f.stop) })
	<-f.done
}
