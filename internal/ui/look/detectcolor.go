package look

import (
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// NewStream returns a Stream for w, and detects whether w is a terminal that supports colour and Unicode. env looks up
// environment variables, as [os.Getenv] does.
func NewStream(w io.Writer, env func(string) string) Stream {
	s := Stream{W: w}
	if f, ok := w.(*os.File); ok && term.IsTerminal(int(f.Fd())) && env("TERM") != "dumb" {
		s.Terminal = f
	}
	// https://no-color.org and https://bixense.com/clicolors
	color := s.Terminal != nil && env("NO_COLOR") == ""
	if force := env("CLICOLOR_FORCE"); force != "" && force != "0" {
		color = true
	}
	s.Look = New(color, s.Terminal == nil || drawsUnicode(env))
	return s
}

// drawsUnicode reports whether the terminal has the glyphs. A locale that says nothing of its
// character set, as on most bare machines, is taken to be the operator's UTF-8 terminal.
func drawsUnicode(env func(string) string) bool {
	if env("TERM") == "linux" { // the console's font has no braille and no check marks
		return false
	}
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if locale := strings.ToLower(env(name)); locale != "" {
			_, charset, found := strings.Cut(locale, ".")
			return !found || strings.HasPrefix(charset, "utf")
		}
	}
	return true
}
