package live

import (
	"fmt"
	"io"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/ui/look"
)

// Board is a region of a terminal that is redrawn in place, as by watch(1).
type Board struct {
	stream look.Stream
	screen screen
}

// NewBoard returns an empty [Board] that draws on s.
func NewBoard(s look.Stream) *Board { return &Board{s, screen{w: s.W}} }

// Show replaces the previous text with text, truncated to the terminal's size. If the stream is not a terminal, Show
// appends the whole text.
func (b *Board) Show(text string) error {
	var tamed strings.Builder
	if _, err := io.WriteString(look.NewSafeWriter(&tamed), text); err != nil {
		return err
	}
	if b.stream.Terminal == nil {
		_, err := fmt.Fprintln(b.stream.W, tamed.String())
		return err
	}
	width, height := b.stream.Size()
	lines := strings.Split(strings.TrimRight(tamed.String(), "\n"), "\n")
	if fit := max(1, height-2); len(lines) > fit+1 {
		lines = append(lines[:fit], ansi.ResetStyle+b.stream.Dim.Render(fmt.Sprintf("%d more lines need a larger window", len(lines)-fit)))
	}
	for i, line := range lines {
		lines[i] = ansi.Truncate(line, width-1, b.stream.Cut)
	}
	b.screen.show(lines, width)
	return nil
}
