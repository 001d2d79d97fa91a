package live

import (
	"fmt"
	"io"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/slipway/slipway/internal/ui/look"
)

// Board shows one text in the place of the last.
type Board struct {
	stream look.Stream
	screen screen
}

// NewBoard is an empty one.
func NewBoard(s look.Stream) *Board { return &Board{s, screen{w: s.W}} }

// Show cuts text to the terminal's size. Without a terminal it appends all of it.
func (b *Board) Show(text string) error {
	var tamed strings.Builder
	if _, err := io.WriteString(look.Tame(&tamed), text); err != nil {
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
