package look

import "strings"

// ProgressBar returns a progress bar of width columns that shows done out of total. It returns "" unless total and
// width are positive.
func (l Look) ProgressBar(done, total int64, width int) string {
	if total <= 0 || width <= 0 {
		return ""
	}
	full := int(min(done, total) * int64(width) / total)
	if full >= width {
		return l.Good.Render(strings.Repeat(l.BarDone, width))
	}
	return l.Accent.Render(strings.Repeat(l.BarDone, full)+l.BarHead) +
		l.Dim.Render(strings.Repeat(l.BarRest, width-full-1))
}
