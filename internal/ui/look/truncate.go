package look

import (
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// Pad fills s with spaces to width columns, or cuts it there.
func (g glyphs) Pad(s string, width int) string {
	s = g.Trim(s, width)
	return s + strings.Repeat(" ", max(0, width-ansi.StringWidth(s)))
}

// Trim cuts s to width columns in its middle, where paths and messages can spare most.
func (g glyphs) Trim(s string, width int) string {
	n := ansi.StringWidth(s)
	if n <= width {
		return s
	}
	if width < 8 {
		return ansi.Truncate(s, max(0, width), "")
	}
	tail := (width - 1) * 3 / 5
	return ansi.Truncate(s, width-1-tail, "") + g.Cut + ansi.TruncateLeft(s, n-tail, "")
}

// TrimEnd cuts s at its end to width columns.
func (g glyphs) TrimEnd(s string, width int) string {
	if len([]rune(s)) <= width {
		return s
	}
	return strings.TrimRight(string([]rune(s)[:max(0, width-1)]), ", ") + g.Cut
}
