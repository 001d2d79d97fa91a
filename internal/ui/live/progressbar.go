package live

import (
	"fmt"
	"strings"
	"time"

	"github.com/slipway/slipway/internal/base/event"
	"github.com/slipway/slipway/internal/ui/look"
)

// progress adds up the progress of a stage from that of its subjects, of which several may be under way.
type progress struct {
	subjects map[string]extent // "" is the stage itself
	since    time.Time         // when bytes were first told of
	moved    int64             // bytes since then
}

type extent struct{ done, total int64 }

func (p *progress) take(e event.Event, now time.Time) {
	if p.subjects == nil {
		p.subjects = map[string]extent{}
	}
	if look.IsBytes(e.Total) {
		if p.since.IsZero() {
			p.since, p.moved = now, -e.Done // what was there before counts for nothing
		}
		p.moved += max(0, e.Done-p.subjects[e.Subject].done)
	}
	p.subjects[e.Subject] = extent{e.Done, e.Total}
}

func (p *progress) finish(subject string) { delete(p.subjects, subject) }

// sum is what to show; total is 0 when there is nothing to show. Bytes of the stage as a whole come
// first, then its subjects under way, then a count of the whole.
func (p *progress) sum() (done, total int64) {
	whole := p.subjects[""]
	if look.IsBytes(whole.total) {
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

// figures is the width of the numbers beside a progress bar, so that the bars of all rows align.
const figures = 30

// gauge returns a progress bar with its numbers, and the subject if there is room.
func (v view) gauge(s *stage, done, total int64, width int) string {
	room, longest := figures, 24
	numbers := fmt.Sprintf("%3d%%  %s", min(done, total)*100/total, look.Amount(done, total))
	if !look.IsBytes(total) { // what is counted says more by its subject than by a bar
		numbers, longest = look.Amount(done, total), 8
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
