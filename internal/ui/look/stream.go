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
