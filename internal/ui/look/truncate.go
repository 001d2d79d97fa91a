package look

import (
	"strings"

	"github.com/charmbracelet/x/ansi"
)

// Pad returns s with exactly width columns: padded with spaces, or shortened by Trim.
func (g glyphs) Pad(s string, width int) string {
	s = g.Trim(s, width)
	return s + strings.Repeat(" ", max(0, width-ansi.StringWidth(s)))
}

// Trim shortens s to at most width columns by replacing its middle with an ellipsis. Below 8 columns it cuts the end.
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

// TrimEnd shortens s to at most width characters by replacing its end with an ellipsis.
func (g glyphs) TrimEnd(s string, width int) string {
	if len([]rune(s)) <= width {
		return s
	}
	return strings.TrimRight(string([]rune(s)[:max(0, width-1)]), ", ") + g.Cut
}
