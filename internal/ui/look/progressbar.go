package look

import "strings"

// Bar is done of total as width columns.
func (l Look) Bar(done, total int64, width int) string {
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
