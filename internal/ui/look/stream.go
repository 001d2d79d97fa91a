package look

import (
	"io"
	"os"

	"golang.org/x/term"
)

// plainWidth is the line length of streams that are no terminals.
const plainWidth = 100

// Stream is an output stream, such as stdout, with the styles that it supports.
type Stream struct {
	W        io.Writer
	Terminal *os.File // nil if W is not a terminal, or TERM is dumb
	Look
}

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

// Size returns the terminal's current columns and rows. It returns 100 and 0 if the stream is not a terminal.
func (s Stream) Size() (width, height int) {
	if s.Terminal != nil {
		if w, h, err := term.GetSize(int(s.Terminal.Fd())); err == nil && w > 0 && h > 0 {
			return w, h
		}
		return 80, 24
	}
	return plainWidth, 0
}
