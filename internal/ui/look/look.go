// Package look styles text for terminals: colours, glyphs, tables, and the formats of sizes, durations and counts. It
// also strips escape sequences from untrusted text.
package look

import (
	"io"
	"strings"

	"github.com/charmbracelet/lipgloss"
	"github.com/muesli/termenv"
)

// Look is a set of text styles and glyphs for terminal output. It uses only the sixteen colours of the terminal's
// theme.
type Look struct {
	Good, Bad, Warn, Accent, Dim, Bold lipgloss.Style
	Color                              bool
	glyphs
}

// glyphs are all one column wide.
type glyphs struct {
	OK, Fail, Alert, Idle, Cut, To string
	Dot, Rule, Restart             string
	BarDone, BarHead, BarRest      string
	Spinner                        []string
}

// New returns a look with colours or without, and with glyphs of Unicode or of ASCII alone.
func New(color, unicode bool) Look {
	r := lipgloss.NewRenderer(io.Discard)
	r.SetHasDarkBackground(true) // set, or lipgloss would ask the terminal
	r.SetColorProfile(termenv.Ascii)
	if color {
		r.SetColorProfile(termenv.ANSI)
	}
	fg := func(n int) lipgloss.Style { return r.NewStyle().Foreground(lipgloss.ANSIColor(n)) }
	l := Look{
		Good: fg(2), Bad: fg(1).Bold(true), Warn: fg(3), Accent: fg(6),
		Dim: r.NewStyle().Faint(true), Bold: r.NewStyle().Bold(true),
		Color: color,
		glyphs: glyphs{
			OK: "✓", Fail: "✗", Alert: "!", Idle: "·", Cut: "…", To: "→", Dot: "·", Rule: "─", Restart: "↻",
			BarDone: "━", BarHead: "╸", BarRest: "─",
			Spinner: []string{"⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧", "⠇", "⠏"},
		},
	}
	if !unicode {
		l.glyphs = glyphs{
			OK: "*", Fail: "x", Alert: "!", Idle: ".", Cut: "~", To: ">", Dot: "-", Rule: "-", Restart: "^",
			BarDone: "=", BarHead: ">", BarRest: "-",
			Spinner: []string{"|", "/", "-", `\`},
		}
	}
	return l
}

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
